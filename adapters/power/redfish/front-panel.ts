import type { Life } from "../driver.ts";
import { at, type Fields, fields } from "../fields.ts";
import type { PowerStatus } from "../port.ts";
import type { Client } from "./client.ts";
import type { Service } from "./discovery.ts";
import { optional } from "./optional.ts";
import { idOf } from "./paths.ts";
import { statusOf } from "./readings.ts";

// Source: kvmd/plugins/atx of github.com/pikvm/kvmd and of github.com/gl-inet/glkvm.

const checkWire = "Check the wire from the power LED to the ATX board: while the LED reads as off, the machine cannot be forced off";

/** The power of a system. Where only its LED can be read, a dark one proves nothing, and any sign of life overrules it. */
export async function readPower(
  { client, service, system }: { readonly client: Client; readonly service: Service; readonly system: Fields },
  life: Life | undefined,
  signal?: AbortSignal,
): Promise<PowerStatus> {
  const status = statusOf(system);
  const { frontPanel } = service.quirks;
  if (!frontPanel || status.state !== "off") return status;
  // Both at once, because the gate of an act cannot wait. If the signs of life cannot be checked, only the LED counts.
  const asked = life?.(signal).catch(() => undefined);
  const board = idOf(service.system) === frontPanel.system ? fields(await optional(client, signal).one(frontPanel.board), "result") : {};
  // GL.iNet's Comet always reports Off over Redfish. Its `power` is a word in newer firmware, and true or false in older.
  const power = at(board, "power");
  if (power === true || power === "on") return { state: "on", raw: "on" };
  if (power === "sleep") return { state: "on", raw: "on (suspended)" };

  const sign = await asked;
  signal?.throwIfAborted();
  const isBlind = at(board, "enabled") === false || ![undefined, false, "off"].some((dark) => dark === power);
  const [why, todo] = isBlind
    ? ["its ATX board gives no reading", "Connect the ATX board to the KVM, and turn ATX on there"]
    : ["its power LED reads as off: check the LED's wire", checkWire];
  if (sign?.answered) return { state: "on", raw: `on (${sign.seen}, but ${why})`, todo };
  if (isBlind) return { state: "unknown", raw: `unknown (${why})`, todo };
  return { state: "unknown", seems: "off", raw: "unknown (its power LED is dark)", todo: `Is the machine on? ${checkWire}` };
}
