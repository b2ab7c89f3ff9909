import { createReadStream } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { serveHttp } from "#adapters/http/mod.ts";
import { createArms, createAssets, createNetboot } from "#adapters/netboot/mod.ts";
import { createMemoryStore, systemClock } from "#events";

// A boot server in a separate process, so that its memory can be measured: `slow-readers-server.ts <ours|raw> <folder> <path>`. It prints
// its URL, and its memory on SIGUSR2.

const [, , who = "", folder = "", path = ""] = process.argv;

async function ours(): Promise<string> {
  const arms = createArms({ kv: createMemoryStore({ clock: systemClock }).kv, clock: systemClock });
  const app = createNetboot({
    url: "http://10.0.0.1:7481",
    machines: () => [],
    arms,
    assets: createAssets({ folder }),
  });
  const { url } = await serveHttp({ fetch: app.fetch, guarded: true, endStreams: () => undefined }, { listen: "127.0.0.1:0" });
  return url;
}

async function raw(): Promise<string> {
  const server = createServer((_, reply) => void createReadStream(`${folder}/${path}`).pipe(reply));
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

const tell = (value: string) => process.stdout.write(`${value}\n`);
process.on("SIGUSR2", () => tell(String(process.memoryUsage().rss)));
tell(who === "ours" ? await ours() : await raw());
