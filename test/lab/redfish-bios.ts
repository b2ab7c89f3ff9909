import { fields, text } from "#adapters/power/fields.ts";
import type { BiosValue } from "#adapters/power/firmware/port.ts";
import type { FirmwareStyle } from "./redfish-firmware-styles.ts";
import { addMembers, type Documents, extend, type LabJobs } from "./redfish-jobs.ts";
import type { Personality } from "./redfish-personalities.ts";
import { pathsOf } from "./redfish-resources.ts";
import type { Answer, BmcRequest } from "./redfish-service.ts";

export type Refuse = (status: number, id: string, message: string, args?: string[]) => Answer;

export interface BiosFaults {
  /** The firmware does not keep a new value of these attributes. */
  reverts?: readonly string[];
  /** A Dell makes the job, but answers 200 without a Location. */
  noLocation?: boolean;
}

export interface LabBios {
  readonly attributes: Record<string, BiosValue>;
  readonly pending: Record<string, BiosValue>;
  /** Moves the pending values into the attributes. */
  apply(): void;
  answer(request: BmcRequest): Answer | undefined;
  addDocuments(docs: Documents): void;
}

interface Attribute {
  readonly value: BiosValue;
  readonly choices?: readonly string[];
  readonly limits?: { LowerBound?: number; UpperBound?: number; MaxLength?: number; ReadOnly?: true };
}

const switchable = ["Enabled", "Disabled"];
const common: Readonly<Record<string, Attribute>> = {
  ErrPrompt: { value: "Enabled", choices: switchable },
  AcPwrRcvry: { value: "Last", choices: ["Last", "On", "Off"] },
  AcPwrRcvryUserDelay: { value: 60, limits: { LowerBound: 60, UpperBound: 600 } },
  AssetTag: { value: "", limits: { MaxLength: 63 } },
  TpmSecurity: { value: "On", choices: ["On", "Off"] },
  SecureBoot: { value: "Disabled", choices: switchable },
  SysMemType: { value: "ECC DDR4", limits: { ReadOnly: true } },
};

function takes({ choices, limits = {}, value }: Attribute, given: unknown): boolean {
  if (limits.ReadOnly || typeof given !== typeof value) return false;
  if (typeof given === "number") return given >= (limits.LowerBound ?? 0) && given <= (limits.UpperBound ?? 0);
  return choices?.includes(String(given)) ?? String(given).length <= (limits.MaxLength ?? 0);
}

/** The BIOS settings of one machine, with their settings object and registry. */
export function createLabBios(options: {
  personality: Personality;
  style: FirmwareStyle;
  jobs: LabJobs;
  faults: BiosFaults;
  refuse: Refuse;
}): LabBios {
  const { faults, jobs, personality, refuse, style } = options;
  const paths = pathsOf(personality);
  const below = (...parts: string[]): string => paths.at("Systems", personality.ids.system, "Bios", ...parts);
  const settingsPath = below(style.settingsId);
  const known = new Map<string, Attribute>([[style.sriov, { value: "Disabled", choices: switchable }], ...Object.entries(common)]);
  const attributes = Object.fromEntries([...known].map(([name, { value }]) => [name, value]));
  const pending: Record<string, BiosValue> = {};
  let reverted: string[] = [];

  const entries = [...known].map(([name, { choices, limits, value }]) => ({
    AttributeName: name,
    Type: choices ? "Enumeration" : typeof value === "number" ? "Integer" : "String",
    Value: choices?.map((choice, index) => ({ ValueName: style.numbersChoices ? String(index) : choice, ValueDisplayName: choice })),
    ...limits,
  }));

  const apply = (): void => {
    if (Object.keys(pending).length > 0) reverted = Object.keys(pending).filter((name) => faults.reverts?.includes(name));
    for (const [name, value] of Object.entries(pending)) {
      if (!reverted.includes(name)) attributes[name] = value;
      delete pending[name];
    }
  };

  return {
    attributes,
    pending,
    apply,
    answer({ body, method, path }) {
      if (method !== "PATCH" || path !== settingsPath) return undefined;
      const applyTime = text(body, "@Redfish.SettingsApplyTime", "ApplyTime");
      if (applyTime && !style.listsOnReset) return refuse(400, "Base.1.8.PropertyUnknown", "@Redfish.SettingsApplyTime is unknown.");
      if (jobs.all.some(({ endedAt, type }) => type === "BIOSConfiguration" && endedAt === undefined)) {
        return refuse(400, "IDRAC.2.8.SYS011", "Pending configuration values are already committed.");
      }
      for (const [name, value] of Object.entries(fields(body, "Attributes"))) {
        const attribute = known.get(name);
        if (!attribute) return refuse(400, "Base.1.8.PropertyUnknown", `The property ${name} is unknown.`, [name]);
        if (!takes(attribute, value)) return refuse(400, "Base.1.8.PropertyValueNotInList", `${name} does not take this value.`, [name]);
      }
      Object.assign(pending, fields(body, "Attributes"));
      if (style.tracking !== "job" || !applyTime) return { status: 200, body: {} };
      const job = jobs.add({ type: "BIOSConfiguration", name: "Configure: BIOS.Setup.1-1", uri: path, phase: "scheduled" });
      return faults.noLocation ? { status: 200, body: {} } : jobs.accepted(job);
    },
    addDocuments(docs) {
      const shared = { "@odata.type": "#Bios.v1_2_0.Bios", Name: "BIOS Configuration", AttributeRegistry: "BiosAttributeRegistry.v1_0_3" };
      extend(docs, paths.system, { Bios: { "@odata.id": below() } });
      extend(docs, below(), {
        ...shared,
        Id: "Bios",
        Attributes: { ...attributes },
        "@Redfish.Settings": {
          SettingsObject: { "@odata.id": settingsPath },
          ...(style.listsOnReset && { SupportedApplyTimes: ["OnReset"] }),
          Messages: reverted.map((name) => ({ MessageId: "Base.1.8.PropertyValueModified", RelatedProperties: [`#/Attributes/${name}`] })),
        },
      });
      extend(docs, settingsPath, { ...shared, Id: style.settingsId, Attributes: { ...(style.settingsHoldAll && attributes), ...pending } });
      const registry = { Id: "BiosAttributeRegistry.v1_0_0", Name: "BIOS Attribute Registry" };
      extend(docs, paths.root, { Registries: { "@odata.id": paths.at("Registries") } });
      extend(docs, paths.at("Registries"), { Name: "Registry File Collection" });
      addMembers(docs, paths.at("Registries"), [
        {
          ...registry,
          Registry: "BiosAttributeRegistry1.0",
          Languages: ["en"],
          Location: [{ Language: "en", Uri: below("BiosRegistry") }],
        },
      ]);
      extend(docs, below("BiosRegistry"), {
        ...registry,
        "@odata.type": "#AttributeRegistry.v1_3_6.AttributeRegistry",
        Language: "en",
        OwningEntity: personality.manufacturer,
        RegistryVersion: "1.0.0",
        RegistryEntries: { Attributes: entries },
      });
    },
  };
}
