// @module-tag peer

import { execFileSync, spawn } from "node:child_process";
import { EventEmitter, once } from "node:events";
import { existsSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { type AddressInfo, createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import fc from "fast-check";
import { describe, expect, onTestFinished, test } from "vitest";
import { readWords } from "#adapters/cli/typed-line.ts";
import { shellWord } from "#events";
import { releaseHold } from "#events/attention/advice.ts";
import { commandText } from "#events/problems/command.ts";
import { createRig } from "#test/adapters/cli/rig.ts";
import { peer } from "./peer.ts";

const pieces = [..."aB1 '\"\\$`!*?[]{}()<>|&;#~=%^:@,-ü語", "$(touch ran)", "`touch ran`", "(touch ran)", "$HOME", "%self", "!!", "  "];
const oddName = fc.string({ unit: fc.constantFrom(...pieces), minLength: 1, maxLength: 6 });
const known = ["Row B", "R$(touch ran)", "Anna's", "a\\'; touch ran; '", "[fd00::1]", "~root", "=ls", "'q'", 'x"!', "end\\", "-1"];
const sample = (more: number) => [...known, ...fc.sample(oddName, { numRuns: more, seed: Number(process.env.SHELLS_SEED ?? 1) })];

function createFolder() {
  const folder = mkdtempSync(join(tmpdir(), "lightsout-shells-"));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true, maxRetries: 3 }));
  // With this folder fish does not begin to read all manual pages.
  execFileSync("mkdir", ["-p", join(folder, ".local/share/fish/generated_completions")]);
  return { folder, env: { PATH: `${folder}:${process.env.PATH}`, HOME: folder, LANG: "C.UTF-8", TERM: "xterm" } };
}

/** An interactive shell at a terminal. Its `lightsout` asks this process, where the real command completes and all others are noted. */
async function openTerminal(name: string, start: string) {
  const { env, folder } = createFolder();
  const rig = await createRig();
  const calls = new EventEmitter();
  const server = createServer((socket) => {
    let got = "";
    socket.setEncoding("utf8").on("data", async (text: string) => {
      got += text;
      if (!got.endsWith("\0\n")) return;
      const argv = got.split("\0").slice(0, -1);
      const out = argv[0]?.startsWith("complet") ? (await rig.run(...argv)).out : void calls.emit("call", argv);
      socket.end(out ? `${out}\n` : "");
    });
  }).listen(0, "127.0.0.1");
  onTestFinished(() => void server.close());
  await once(server, "listening");
  const { port } = server.address() as AddressInfo;
  const relay = `#!/bin/bash\nexec 3<>/dev/tcp/127.0.0.1/${port}\n{ printf '%s\\0' "$@"; echo; } >&3\nexec cat <&3\n`;
  writeFileSync(join(folder, "lightsout"), relay, { mode: 0o755 });

  const child = spawn("script", ["-qc", `stty cols 200 rows 50; exec ${start}`, "/dev/null"], { cwd: folder, env });
  onTestFinished(async () => void (child.kill("SIGKILL") && (await once(child, "close"))));
  let screen = "";
  child.stdout.setEncoding("utf8").on("data", (text: string) => (screen += text));
  /** Types the keys and Enter, and returns the arguments that arrive. */
  const type = async (keys: string) => {
    screen = "";
    const call = once(calls, "call", { signal: AbortSignal.timeout(15_000) });
    child.stdin.write(`${keys}\n`);
    return (await call.catch(() => expect.fail(`${JSON.stringify(keys)} ran no command: ${JSON.stringify(screen)}`)))[0];
  };
  await type(`${name === "fish" ? "lightsout completion fish | source" : `source <(lightsout completion ${name})`}; lightsout ready`);
  const setRacks = (...racks: string[]) => {
    rig.operator.inventory = () => racks.map((rack, index) => ({ name: `m-${index}`, pool: "gpu", rack }));
  };
  return { type, setRacks, hasRun: () => existsSync(join(folder, "ran")) };
}

describe.for([
  ["bash", "--norc"],
  ["zsh", "-f"],
  ["fish", "--private"],
] as const)("%s", ([name, bare]) => {
  const program = peer(name);
  const script = peer("script", "bsdutils");

  test.skipIf(!program)("reads every value of a printed command as it was, and none as a flag", () => {
    const { env, folder } = createFolder();
    const values = [...sample(1000), "", "a\nb", "a\tb"];
    const lines = values.flatMap((value) => [
      commandText(releaseHold({ scope: "rack", name: value })),
      `lightsout ${shellWord(value)} ${shellWord(value, "path")}`,
    ]);
    const words = values.flatMap((value) =>
      value.startsWith("-") ? ["release", "rack", "--", value, value, `./${value}`] : ["release", "rack", value, value, value],
    );
    const define = name === "fish" ? "function lightsout; printf '%s\\0' $argv; end" : `lightsout() { printf '%s\\0' "$@"; }`;
    writeFileSync(join(folder, "commands"), [define, ...lines].join("\n"));
    expect(execFileSync(name, [bare, "commands"], { cwd: folder, env, encoding: "utf8" }).split("\0")).toEqual([...words, ""]);
    expect(existsSync(join(folder, "ran"))).toBe(false);
  });

  test.skipIf(!program || !script)("completes odd names as text, however their beginning is typed", async () => {
    const { hasRun, setRacks, type } = await openTerminal(name, `${name} ${bare} -i`);
    const beginnings = [
      () => "",
      (start: string) => start.replace(/[^\p{L}\p{N}]/gu, (letter) => shellWord(letter)),
      (start: string) => `'${start.replace(/['\\].*/, "")}`,
      (start: string) => `"${start.replace(/["\\$`!].*/, "")}`,
    ];
    const more = Number(process.env.SHELLS_NAMES ?? 0);
    for (const [index, rack] of sample(more || 3).entries()) {
      setRacks(rack);
      // Fish matches a typed `*` or `?` as a wildcard even between quotes.
      const start = name === "fish" ? rack.slice(0, 2).replace(/[*?].*/, "") : rack.slice(0, 2);
      for (const [kind, begin] of beginnings.entries()) {
        if (!more && (index + kind) % 2 === 1) continue;
        const isJoined = rack.startsWith("--") || (name === "fish" && rack.startsWith("~") && kind === 0) || (index + kind) % 3 === 0;
        // Fish expects a word that ends like this to go on, so it leaves the quote open.
        const close = name === "fish" && /[-=@:,]$/.test(rack) && readWords(begin(start), "fish")[0] !== rack ? begin("") : "";
        const keys = `lightsout release --rack${isJoined ? "=" : " "}${begin(start)}\t${close}`;
        expect(await type(keys), keys).toEqual(["release", ...(isJoined ? [`--rack=${rack}`] : ["--rack", rack])]);
      }
    }

    setRacks("Row $(touch ran) A", "Row $(touch ran) B", "switch:tor@1", "--url=x");
    for (const keys of ["R\tB\t", "'R\tB\t", '"R\tB\t'])
      expect(await type(`lightsout hold rack ${keys}`), keys).toEqual(["hold", "rack", "Row $(touch ran) B"]);
    expect(await type("A=b lightsout hold --reason 'a b' --rack switch:t\t")).toEqual([
      "hold",
      "--reason",
      "a b",
      "--rack",
      "switch:tor@1",
    ]);
    expect(await type("lightsout hold rack -- -\t")).toEqual(["hold", "rack", "--", "--url=x"]);
    setRacks("~root", "a\nb", "--json");
    expect(await type("lightsout hold --rack '\t")).toEqual(["hold", "--rack", "~root"]);
    expect(await type("lightsout pow\tcy\tm-1\t")).toEqual(["power", "cycle", "m-1"]);
    expect(hasRun()).toBe(false);
  });
});
