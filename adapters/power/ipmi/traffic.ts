import type { Traffic } from "../transcript.ts";
import type { Request, Response } from "./message.ts";

const hex = (bytes: Uint8Array): string => Buffer.from(bytes).toString("hex");

/** The name of a command in a transcript, such as `00 02`. */
export const requestName = ({ cmd, netFn }: Pick<Request, "netFn" | "cmd">): string =>
  `${hex(Uint8Array.of(netFn))} ${hex(Uint8Array.of(cmd))}`;

/** A command and its response, as a transcript has them. */
export const trafficOf = (command: Omit<Request, "sequence">, response?: Response): Traffic => ({
  request: requestName(command),
  body: hex(command.data),
  ...(response && { answer: { status: response.completion, body: hex(response.data) } }),
});
