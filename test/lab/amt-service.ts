import { parseXml } from "@rgrove/parse-xml";
import { type Element, readEnvelope, reference, text } from "#adapters/power/amt/xml.ts";
import type { Clock } from "#events";
import { createBoot } from "./amt-boot.ts";
import { type AmtSettings, amtSeconds, createClasses, logRecords, offeredStates } from "./amt-classes.ts";
import { envelope, fault, type Instance, uriOf, written } from "./amt-soap.ts";
import type { Host, HostAction } from "./host.ts";

/** One WS-Management request. */
export interface AmtRequest {
  /** Class and method, such as `CIM_Chassis.Get`. */
  readonly call: string;
  readonly xml: string;
}

export interface AmtAnswer {
  readonly status: number;
  readonly body: string;
}

const actions: Readonly<Record<string, HostAction>> = { 2: "on", 5: "cycle", 8: "force-off", 10: "reset", 11: "nmi", 12: "graceful-off" };
const notReady = 2;
/** Small, so that clients must ask for further pages. */
const pageSize = 2;
const recordsPerPage = 50;

const headerOf = (xml: string, name: string) => new RegExp(`<(?:\\w+:)?${name}[^>]*>([^<]*)<`).exec(xml)?.[1]?.trim() ?? "";
const lastPart = (uri: string) => uri.slice(uri.lastIndexOf("/") + 1);

export const readRequest = (xml: string): AmtRequest => ({
  call: `${lastPart(headerOf(xml, "ResourceURI"))}.${lastPart(headerOf(xml, "Action"))}`,
  xml,
});

/** The WS-Management service of one machine. */
export function createAmtService(
  host: Host,
  clock: Clock,
  settings: AmtSettings,
  realm: string,
  hasConsole = () => false,
): (request: AmtRequest) => AmtAnswer {
  const boot = createBoot(host, () => settings.controlMode === "admin");
  const classes = createClasses(host, settings, boot, realm);

  const requestPower = (input: Element): number => {
    const state = text(input, "PowerState") ?? "";
    const action = actions[state];
    if (!reference(input, "ManagedElement").keys.includes("ManagedSystem")) return 5;
    if (action === "on" && settings.standby) return 0;
    if (!action || !offeredStates(host, settings).includes(Number(state))) return notReady;
    if ((settings.redirecting || hasConsole()) && (action === "force-off" || action === "cycle")) return notReady;
    host.press(action, "amt");
    return 0;
  };

  const methods: Readonly<Record<string, (input: Element) => Instance>> = {
    "CIM_PowerManagementService.RequestPowerStateChange": (input) => ({ ReturnValue: requestPower(input) }),
    "IPS_PowerManagementService.RequestOSPowerSavingStateChange": (input) => {
      settings.standby = text(input, "OSPowerSavingState") === "3";
      return { ReturnValue: 0 };
    },
    "CIM_BootConfigSetting.ChangeBootOrder": (input) => ({ ReturnValue: boot.changeOrder(reference(input, "Source").keys[0]) }),
    "CIM_BootService.SetBootConfigRole": (input) => ({ ReturnValue: boot.setRole(text(input, "Role")) }),
    "AMT_TimeSynchronizationService.GetLowAccuracyTimeSynch": () => ({ Ta0: amtSeconds(clock, host), ReturnValue: 0 }),
    "AMT_MessageLog.PositionToFirstRecord": () => ({ IterationIdentifier: 1, ReturnValue: 0 }),
    "AMT_MessageLog.GetRecords": (input) => {
      const from = Number(text(input, "IterationIdentifier"));
      const left = logRecords(host).slice(from - 1);
      const page = left.slice(0, recordsPerPage);
      return {
        IterationIdentifier: from + page.length,
        NoMoreRecords: page.length === left.length,
        RecordArray: page,
        ReturnValue: page.length > 0 ? 0 : 3,
      };
    },
  };

  /** The context of a list is the index of its next instance. */
  const context = (index: number) =>
    `<g:EnumerationContext>${String(index).padStart(8, "0")}-0000-0000-0000-000000000000</g:EnumerationContext>`;

  const bodyFor = ({ call, xml }: AmtRequest): string => {
    const [className = "", method = ""] = call.split(".");
    const input = readEnvelope(xml, parseXml);
    const unknown = fault(
      "DestinationUnreachable",
      "No route can be determined to reach the destination role defined by the WS-Addressing To.",
    );
    if (headerOf(xml, "ResourceURI") !== uriOf(className)) return unknown;
    if (input?.name === `${method}_INPUT` && methods[call]) return written(className, methods[call](input), `${method}_OUTPUT`);
    if (call === "AMT_BootSettingData.Put")
      return input && boot.put(input)
        ? written(className, boot.settings())
        : fault("InvalidRepresentation", "The XML content is not valid.");
    const instances = classes[className]?.()?.map((instance) => written(className, instance));
    if (!instances) return unknown;
    if (method === "Get") return instances[0] ?? unknown;
    if (method === "Enumerate") return `<g:EnumerateResponse>${context(0)}</g:EnumerateResponse>`;
    const from = Number.parseInt(text(input, "EnumerationContext") ?? "", 10);
    if (method !== "Pull" || Number.isNaN(from)) return fault("ActionNotSupported", "The action is not supported by the service.");
    const items = `<g:Items>${instances.slice(from, from + pageSize).join("")}</g:Items>`;
    return `<g:PullResponse>${from + pageSize < instances.length ? context(from + pageSize) + items : `${items}<g:EndOfSequence></g:EndOfSequence>`}</g:PullResponse>`;
  };

  return (request) => {
    const body = bodyFor(request);
    const [action = "", id = "", resource = ""] = ["Action", "MessageID", "ResourceURI"].map((name) => headerOf(request.xml, name));
    return { status: body.startsWith("<a:Fault>") ? 400 : 200, body: envelope({ action, id, resource }, body) };
  };
}
