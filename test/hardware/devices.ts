import { once } from "node:events";
import { createServer, type IncomingMessage } from "node:http";
import type { AddressInfo } from "node:net";
import { text as readText } from "node:stream/consumers";
import { loadMessages } from "#adapters/power/amt/messages.ts";
import { createAmtPower } from "#adapters/power/amt/power.ts";
import { requestOf, type Tree } from "#adapters/power/amt/traffic.ts";
import { escaped } from "#adapters/power/amt/xml.ts";
import { createIpmiPower } from "#adapters/power/ipmi/power.ts";
import { trafficOf } from "#adapters/power/ipmi/traffic.ts";
import { createIpmiTransport } from "#adapters/power/ipmi/transport.ts";
import type { Power, SelfDescribing } from "#adapters/power/port.ts";
import { createRedfishPower } from "#adapters/power/redfish/power.ts";
import type { TranscribedKind, Transcript } from "#adapters/power/transcript.ts";
import { type Identity, present } from "#events";
import { steadyClock } from "#events/testing/mod.ts";
import { createHost } from "#test/lab/host.ts";
import { createIpmiBmc } from "#test/lab/ipmi-bmc.ts";
import type { Timeline } from "./timeline.ts";

/** The real driver, connected over loopback to a BMC that answers from a transcript. A transcript has no login, so any is accepted. */
export interface Replayed {
  readonly power: Power & SelfDescribing;
  close(): Promise<void>;
}

type Start = (timeline: Timeline, expect: Identity, settings: Transcript["settings"]) => Promise<Replayed>;
type Response = { readonly status: number; readonly headers?: Readonly<Record<string, string>> | undefined; readonly text?: string };

const login = { machine: "replay", user: "replay", password: "replay-password" } as const;

/** @param respond `undefined` closes the connection */
async function overHttp(
  respond: (request: IncomingMessage, body: string) => Response | undefined,
  connect: (device: typeof login & { address: string; tls: { plain: true } }) => Replayed["power"],
): Promise<Replayed> {
  const server = createServer(async (request, response) => {
    const answer = respond(request, await readText(request));
    if (answer) response.writeHead(answer.status, answer.headers).end(answer.text);
    else response.destroy();
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const power = connect({ ...login, address: `127.0.0.1:${(server.address() as AddressInfo).port}`, tls: { plain: true } });
  return {
    power,
    async close() {
      await power.close();
      server.close().closeAllConnections();
    },
  };
}

const redfish: Start = ({ clock, read, write }, expect, { system }) =>
  overHttp(
    ({ method, url }, text) => {
      if (text.includes(login.password)) return { status: 201, headers: { "x-auth-token": "token" } };
      const request = { request: `${method} ${url}`, ...(text !== "" && { body: JSON.parse(text) }) };
      const found = method === "GET" ? read(request) : write(request);
      if (!found) return { status: 404 };
      return found.answer && { ...found.answer, text: JSON.stringify(found.answer.body) };
    },
    (device) => createRedfishPower({ ...device, clock, auth: "session", expect: { ...expect, system } }),
  );

const xmlOf = ([name, content]: Tree): string =>
  `<${name}>${typeof content === "string" ? escaped(content) : content.map(xmlOf).join("")}</${name}>`;

const amt: Start = async ({ clock, read, write }, expect) => {
  const messages = await loadMessages();
  return overHttp(
    (_, xml) => {
      const request = requestOf(messages, xml);
      const found = /\.(Get\w*|Enumerate|Pull|PositionToFirstRecord)$/.test(request.request) ? read(request) : write(request);
      if (!found) return { status: 400, text: xmlOf(["Envelope", [["Body", [["Fault", ""]]]]]) };
      return (
        found.answer && { ...found.answer, text: found.answer.body ? xmlOf(["Envelope", [["Body", [found.answer.body as Tree]]]]) : "" }
      );
    },
    (device) => createAmtPower({ ...device, clock, expect, spacingMs: 0 }),
  );
};

/** Set Session Privilege Level and Close Session. */
const ofSessions: readonly string[] = ["06 3b", "06 3c"];
/** Chassis Control, Chassis Identify, Set System Boot Options and Cold Reset. */
const ipmiWrites: readonly string[] = ["00 02", "00 04", "00 08", "06 02"];
const unknownCommand = 0xc1;

const ipmi: Start = async ({ clock, read, write }, expect, { bootMode }) => {
  const real = steadyClock(1);
  const bmc = await createIpmiBmc({
    ...login,
    clock: real,
    // The handshake has the GUID too.
    host: createHost({ name: login.machine, clock: real, identity: { uuid: expect.uuid ?? "00000000-0000-0000-0000-000000000000" } }),
    answers(command) {
      const request = trafficOf(command);
      if (ofSessions.includes(request.request)) return undefined;
      const found = ipmiWrites.includes(request.request) ? write(request) : read(request);
      if (!found) return { completion: unknownCommand, data: Buffer.alloc(0) };
      return found.answer ? { completion: found.answer.status, data: Buffer.from(String(found.answer.body), "hex") } : "silence";
    },
  });
  const transport = createIpmiTransport({ clock: real });
  const power = createIpmiPower({
    ...{ ...login, host: "127.0.0.1", port: bmc.port, clock, transport },
    expect: present(expect),
    bootMode: bootMode === "legacy" ? "legacy" : "uefi",
    timeouts: { packetMs: 250, tries: 2, onceMs: 700 },
  });
  return {
    power,
    async close() {
      await power.close();
      await transport.close();
      await bmc.close();
    },
  };
};

export const replayedDevices: Readonly<Record<TranscribedKind, Start>> = { redfish, ipmi, amt };
