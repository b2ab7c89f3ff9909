import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { createInterface } from "node:readline";
import { createLabCertificate } from "#test/lab/kube-cert.ts";
import { missing, namedPeer } from "./peer.ts";

export const fakepve =
  namedPeer("FAKEPVE") ?? missing("fakepve", "PyPI: pip install fakepve==0.5.0 in a virtual environment, and name it in FAKEPVE");

/** A fake of Proxmox VE in a process of its own. It validates each request against the schema of Proxmox 9. */
export interface FakePve {
  /** Starts an empty cluster on a free port of 127.0.0.1, and returns the port. */
  newCluster(): Promise<number>;
  /** Evaluates a Python expression, in which `pve` is the newest cluster. */
  ask<Result = void>(expression: string): Promise<Result>;
  stop(): Promise<void>;
}

// Its command line has no options for API tokens, rights, offline nodes or the quorum.
const launcher = `
import asyncio, inspect, json, sys
from fakepve import FakePve

async def new_cluster():
    global pve
    pve = FakePve(user="root@pam", password="unused", host="127.0.0.1", port=0)
    pve.time_scale = 0
    await pve.start("cert.pem", "key.pem")
    return pve.port

async def main():
    while line := await asyncio.to_thread(sys.stdin.readline):
        result = eval(line)
        print(json.dumps(await result if inspect.isawaitable(result) else result, default=str), flush=True)

asyncio.run(main())
`;

export function startFakePve(): FakePve {
  const folder = mkdtempSync(join(tmpdir(), "fakepve-"));
  const { cert, key } = createLabCertificate("fakepve");
  writeFileSync(join(folder, "cert.pem"), cert);
  writeFileSync(join(folder, "key.pem"), key);
  const child = spawn(join(dirname(fakepve), "python"), ["-c", launcher], { cwd: folder, stdio: ["pipe", "pipe", "inherit"] });
  const gone = once(child, "exit");
  const answers = createInterface({ input: child.stdout })[Symbol.asyncIterator]();
  const ask: FakePve["ask"] = async (expression) => {
    child.stdin.write(`${expression}\n`);
    const { done, value } = await answers.next();
    if (done) throw new Error(`fakepve ended at: ${expression}`);
    return JSON.parse(value);
  };
  return {
    ask,
    newCluster: () => ask("new_cluster()"),
    async stop() {
      child.kill("SIGKILL");
      await gone;
      rmSync(folder, { recursive: true, force: true });
    },
  };
}
