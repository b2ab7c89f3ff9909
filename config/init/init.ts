import { readFile } from "node:fs/promises";
import { Failure, type InitAsked, type InitMade } from "#adapters/cli/mod.ts";
import { normaliseHost } from "#adapters/inventory/mod.ts";
import type { PowerDriver } from "#adapters/power/driver.ts";
import { type BmcKind, bmcKinds, drivers, kindCalled } from "#adapters/power/drivers.ts";
import { LightsoutError } from "#events";
import { withMachinesCsv } from "../schema/machines-csv.ts";
import type { Environment } from "../secret.ts";
import { type Entered, known } from "./entry.ts";
import { check, csvOf, readBefore, replaceFile, type WrittenEntry, withMachines } from "./file.ts";
import { type Answering, probe } from "./probe.ts";
import { askAddresses, askLogin, askName, askTrust, type Login } from "./questions.ts";
import { readBmc, type WrittenBmc } from "./read-bmc.ts";

const withinMs = 60_000;

/**
 * Finds out the protocol and identity of BMCs, and writes a configuration that only observes their machines. Changes nothing on the BMCs,
 * and only writes the file if all of them could be read. Throws `LO_INIT_*`, the error of a BMC, or `ConfigError`.
 */
export async function init(asked: InitAsked, env: Environment): Promise<InitMade> {
  const before = await readBefore(asked.out, asked.add);
  const taken = before === undefined ? [] : check(before, asked.out, env).machines.map(({ name }) => name);
  const addresses = (await askAddresses(asked)).map(readAddress);
  let login: Login | undefined;
  const loggingIn = async () => {
    login ??= await askLogin(asked, env);
    return login;
  };
  const found: Entered[] = [];
  for (const address of addresses) {
    const one = await addressed(address, asked, { taken, login: loggingIn });
    taken.push(one.machine.name);
    found.push(one);
  }
  const csv = await write(
    asked.out,
    before,
    found.map(({ entry }) => entry),
    env,
  );
  const unset = login !== undefined && !env[login.variable] ? [login.variable] : [];
  return { file: asked.out, ...(csv !== undefined && { csv }), machines: found.map(({ machine }) => machine), variables: unset };
}

/** Adds the machines where the others are: in the configuration, or in the CSV file that it names. Returns the CSV file. */
async function write(
  file: string,
  before: string | undefined,
  entries: readonly WrittenEntry[],
  env: Environment,
): Promise<string | undefined> {
  const csv = before === undefined ? undefined : csvOf(before, file, env);
  if (before === undefined || csv === undefined) {
    const text = withMachines(file, before, entries);
    check(text, file, env);
    await replaceFile(file, text);
    return undefined;
  }
  const rows = entries.map(({ keys, name }) => ({ name, ...keys }));
  const text = withMachinesCsv(await readFile(csv), rows);
  check(before, file, env, text);
  await replaceFile(csv, text);
  return csv;
}

function readAddress(given: string): string {
  const host = normaliseHost(given.trim());
  if (host !== undefined) return host;
  throw new Failure("usage", `"${given}" is not a host name or an IP address`, {
    hint: "Write only the address, such as 10.0.10.11, and the port in --port",
  });
}

async function addressed(
  address: string,
  asked: InitAsked,
  more: { taken: readonly string[]; login: () => Promise<Login> },
): Promise<Entered> {
  const { legacy, port } = asked;
  const only = asked.kind === undefined ? undefined : readKind(asked.kind);
  const answering = await probe(address, { port, legacy, only, signal: AbortSignal.timeout(withinMs) });
  for (const line of described(address, answering)) asked.say(line);
  const [answer] = answering.answers;
  if (!answer) throw silent(address, only);

  const { certificate, kind } = answer;
  const fingerprint = certificate?.fingerprint;
  if (fingerprint !== undefined) await askTrust(asked, address, fingerprint);
  else if (asked.pin !== undefined)
    throw new Failure("usage", `--pin is for a certificate, and ${answer.name} has none`, { hint: "Leave it out" });
  const login = await more.login();
  const name = await askName(asked, address, more.taken);
  const bmc: WrittenBmc = {
    kind,
    address,
    ...(port !== undefined && { port: String(port) }),
    user: login.user,
    password: `\${env:${login.variable}}`,
    ...(fingerprint !== undefined && { tls: { pin: fingerprint, ...(legacy && { legacy: "true" as const }) } }),
  };
  return known(name, bmc, await readBmc(name, bmc, login, withinMs));
}

function readKind(given: string): BmcKind {
  const kind = kindCalled(given);
  if (kind !== undefined) return kind;
  throw new Failure("usage", `"${given}" is not a supported kind of BMC`, { hint: `Write ${bmcKinds.join(" or ")}` });
}

function described(address: string, { answers }: Answering): string[] {
  return [
    ...answers.flatMap(({ certificate, maker, name, version }) => [
      `${address} speaks ${name} ${version}${maker === undefined ? "" : ` (${maker})`}`,
      ...(certificate ? [`  its certificate: sha256 ${certificate.fingerprint}, ${certificate.subject || "without a name"}`] : []),
    ]),
  ];
}

function silent(address: string, only: BmcKind | undefined): LightsoutError {
  const asked: readonly PowerDriver[] = only === undefined ? Object.values(drivers) : [drivers[only]];
  const what =
    only === undefined ? `neither ${asked.map(({ name }) => name).join(" nor ")} answers` : `${drivers[only].name} does not answer`;
  const services = asked.map(({ name, service = name }) => service).join(" or ");
  return new LightsoutError("LO_INIT_SILENT", `${address}: ${what}. Nothing was written`, {
    hint: `Check the BMC's address and the network, and turn on ${services} at the BMC: it is often off by default. Old ones may need --legacy`,
  });
}
