// `lightsout demo --nats`: connects the lab to a real NATS server, and prints the commands that send it events.
import { spawn } from "node:child_process";
import { randomBytes } from "node:crypto";
import { delimiter } from "node:path";
import { createInterface } from "node:readline";
import { tokenDigest } from "#adapters/http/token.ts";
import { probeIngress } from "#adapters/nats/mod.ts";
import { ingressSubject } from "#adapters/nats/names.ts";
import { LightsoutError, messageOf, shellWord } from "#events";
import type { Parts } from "#test/lab/parts.ts";
import type { LabOptions } from "./lab.ts";
import { newerTalos } from "./ordered.ts";
import { scaleUpData } from "./spare.ts";

export interface DemoNats {
  readonly lab: Required<Pick<LabOptions, "more" | "natsTokens" | "site">>;
  /** What to type, with explanations. */
  readonly lines: readonly string[];
}

const getServer =
  "Install it with `brew install nats-server` or `sudo apt install nats-server`, or download it from https://github.com/nats-io/nats-server/releases. To use a running server: --nats nats://127.0.0.1:4222";

/** Starts nats-server on a free port of loopback, and returns its URL. */
function startServer(parts: Parts): Promise<string> {
  // Debian installs it in /usr/sbin, which only root has on its PATH.
  const folders = (process.env.PATH ?? "").split(delimiter);
  const env = { ...process.env, PATH: [...folders, ...(folders.includes("/usr/bin") ? ["/usr/sbin"] : [])].join(delimiter) };
  const child = spawn("nats-server", ["--addr", "127.0.0.1", "--port", "-1"], { env, stdio: ["ignore", "ignore", "pipe"] });
  const closed = new Promise((resolve) => child.once("close", resolve));
  const stop = (): void => void child.kill("SIGKILL");
  process.once("exit", stop);
  parts.onClose(() => {
    process.off("exit", stop);
    stop();
    return closed;
  });
  return new Promise((resolve, reject) => {
    const fail = (why: string): void => reject(new LightsoutError("LO_CONFIG", `--nats: nats-server ${why}`, { hint: getServer }));
    let lastLine = "no output";
    createInterface(child.stderr).on("line", (line) => {
      lastLine = line;
      const [, address] = /Listening for client connections on (\S+)/.exec(line) ?? [];
      if (address) resolve(`nats://${address}`);
    });
    child.on("error", ({ code }: NodeJS.ErrnoException) => fail(code === "ENOENT" ? "is not on your PATH" : `cannot be started: ${code}`));
    void closed.then(() => fail(`has exited: ${lastLine}`));
  });
}

/** Returns the URL once its server has answered. Otherwise the lab would start, and print commands that cannot work. */
async function checkServer(url: string, site: string): Promise<string> {
  const hint = "Specify a server that needs no login, such as nats://127.0.0.1:4222, or omit the URL to start a server";
  if (!/^(nats|tls):\/\/[^@]+$/i.test(url))
    throw new LightsoutError("LO_CONFIG", "--nats takes a nats:// or tls:// URL without a user or password", { hint });
  await probeIngress({ servers: url.split(",") }, site).catch((error: unknown) => {
    throw new LightsoutError("LO_CONFIG", `--nats: ${messageOf(error)}`, { hint });
  });
  return url;
}

function commandLines(url: string, site: string, token: string): string[] {
  const nats = `  nats -s ${shellWord(url)}`;
  const request = `${nats} request ${ingressSubject(site)}`;
  const header = `-H 'Authorization: Bearer ${token}'`;
  return [
    "Watch the results of runs with the nats CLI (https://github.com/nats-io/natscli):",
    `${nats} subscribe 'lightsout.${site}.out.run-finished.*'`,
    "In another terminal, report a machine as lost. Lightsout checks the report, and leaves this healthy machine on:",
    `${request}.node-lost.gpu-01 '{}'`,
    "Power-cycle a machine, and upgrade another. These events need a program's token, and this one works only in this demo:",
    `${request}.power-cycle.worker-01 '{}' ${header}`,
    `${request}.upgrade-requested.gpu-02 '{"version":"${newerTalos}"}' ${header}`,
    "Wake one more GPU machine:",
    `${request}.scale-up-requested ${shellWord(JSON.stringify(scaleUpData))}`,
  ];
}

/** @param given the URL of a server, or `true` to start one */
export async function openNats(given: string | true, parts: Parts): Promise<DemoNats> {
  // A shared server may have a real site named lab. The demo must neither take its events nor print commands that reach it.
  const site = given === true ? "lab" : `demo-${randomBytes(3).toString("hex")}`;
  const url = given === true ? await startServer(parts) : await checkServer(given, site);
  const token = randomBytes(12).toString("hex");
  const natsTokens = [{ name: "demo", role: "operator", program: true, sha256: tokenDigest(token) } as const];
  return { lab: { site, natsTokens, more: { nats: { servers: url, feed: true } } }, lines: commandLines(url, site, token) };
}
