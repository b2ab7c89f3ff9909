import { once } from "node:events";
import { type AddressInfo, createServer, type Socket } from "node:net";
import { createInterface } from "node:readline";

/** A simulated `upsd` with one UPS. */
export interface NutServer extends AsyncDisposable {
  readonly port: number;
  /** The commands that it has received. */
  readonly commands: readonly string[];
  /** Set by upsmon's `FSD`. upsd then puts that word before the status of the driver. */
  isForced?: boolean;
  /** Answers in place of the server. */
  fault?: (socket: Socket) => void;
}

/** Starts a server on 127.0.0.1 that lists these variables. */
export async function startNut(name: string, variables: Readonly<Record<string, string>>): Promise<NutServer> {
  const commands: string[] = [];
  const answer = (command: string) => {
    if (command !== `LIST VAR ${name}`) return [command.startsWith("LIST VAR ") ? "ERR UNKNOWN-UPS" : "ERR UNKNOWN-COMMAND"];
    const listed = { ...variables, ...(nut.isForced && { "ups.status": `FSD ${variables["ups.status"]}` }) };
    const lines = Object.entries(listed).map(([key, value]) => `VAR ${name} ${key} ${JSON.stringify(value)}`);
    return [`BEGIN ${command}`, ...lines, `END ${command}`];
  };
  const server = createServer((socket) => {
    socket.on("error", () => undefined);
    createInterface({ input: socket })
      .on("error", () => undefined)
      .on("line", (command) => {
        commands.push(command);
        if (nut.fault) nut.fault(socket);
        else for (const line of answer(command)) socket.write(`${line}\n`);
      });
  }).listen(0, "127.0.0.1");
  await once(server, "listening");
  const nut: NutServer = {
    port: (server.address() as AddressInfo).port,
    commands,
    [Symbol.asyncDispose]: () => server[Symbol.asyncDispose](),
  };
  return nut;
}
