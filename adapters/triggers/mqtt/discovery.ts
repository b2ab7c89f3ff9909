import type { Buttons } from "./buttons.ts";
import type { MachineState, SiteState } from "./states.ts";
import type { Topics } from "./topics.ts";

// Device discovery of Home Assistant 2024.11 and later: home-assistant.io/integrations/mqtt/#device-discovery-payload

type Sensor = { readonly platform: "sensor" | "binary_sensor"; readonly name: string } & Readonly<Record<string, string>>;

const count = { platform: "sensor", state_class: "measurement" } as const;
const watts = { ...count, device_class: "power", unit_of_measurement: "W" } as const;

const ofMachine: Record<keyof MachineState, Sensor> = {
  state: { platform: "sensor", name: "State", icon: "mdi:server" },
  power: { platform: "binary_sensor", name: "Power", device_class: "power" },
  ready: { platform: "binary_sensor", name: "Node ready", icon: "mdi:kubernetes" },
  watts: { ...watts, name: "Power draw" },
  problem: { platform: "binary_sensor", name: "Needs a person", device_class: "problem" },
  lastPress: { platform: "sensor", name: "Last press", icon: "mdi:message-reply-text" },
};

const ofSite: Record<keyof SiteState, Sensor> = {
  ready: { ...count, name: "Machines ready" },
  asleep: { ...count, name: "Machines asleep" },
  lost: { ...count, name: "Machines lost" },
  watts: { ...watts, name: "Measured power draw" },
  savedKWh: { platform: "sensor", name: "Energy saved", device_class: "energy", unit_of_measurement: "kWh", state_class: "total" },
  frozen: { platform: "binary_sensor", name: "Frozen", icon: "mdi:snowflake" },
  attention: { ...count, name: "Needs a person" },
  mostUrgent: { platform: "sensor", name: "Most urgent", icon: "mdi:alert" },
};

/** Creates the descriptions from which Home Assistant makes its devices. `dashboard` is the URL that they link to. */
export function createDiscovery(about: { site: string; version: string; dashboard: string | undefined; topics: Topics; buttons: Buttons }) {
  const { buttons, dashboard, site, topics, version } = about;
  const siteId = `lightsout/${site}`;
  const origin = { name: "Lightsout", sw_version: version };
  const sensors = (device: string, topic: string, all: Record<string, Sensor>) =>
    Object.fromEntries(
      Object.entries(all).map(([key, sensor]) => [
        key,
        { ...sensor, unique_id: `${device}/${key}`, ...reading(key, sensor, topic, topics) },
      ]),
    );
  // A component that has only its platform removes the entity of an earlier configuration.
  const button = (machine: string, key: keyof Buttons, name: string, icon: string) => ({
    platform: "button",
    ...(buttons[key] && {
      ...{ name, icon, unique_id: `${siteId}/${machine}/${key}`, availability_topic: topics.status },
      command_topic: topics.command(machine, key),
      command_template: "{{ utcnow().isoformat() }}",
    }),
  });
  return {
    site: () => ({
      origin,
      device: { identifiers: [siteId], name: `Lightsout ${site}`, sw_version: version, configuration_url: dashboard },
      components: sensors(siteId, topics.siteState, ofSite),
    }),
    machine: (name: string) => ({
      origin,
      device: { identifiers: [`${siteId}/${name}`], name, via_device: siteId, configuration_url: dashboard },
      components: {
        ...sensors(`${siteId}/${name}`, topics.state(name), ofMachine),
        wake: button(name, "wake", "Wake", "mdi:power"),
        sleep: button(name, "sleep", "Sleep", "mdi:power-sleep"),
      },
    }),
  };
}

/** How a sensor reads its key from the state. It is available while Lightsout is online and the state has the key. */
const reading = (key: string, { platform }: Sensor, topic: string, { status }: Topics) => ({
  state_topic: topic,
  value_template: `{{ (value_json | default({})).get('${key}') }}`,
  ...(platform === "binary_sensor" && { payload_on: "True", payload_off: "False" }),
  availability_mode: "all",
  availability: [{ topic: status }, { topic, value_template: `{{ 'online' if '${key}' in value_json | default({}) else 'offline' }}` }],
});
