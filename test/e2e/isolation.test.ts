import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer } from "node:net";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { describe, test } from "vitest";
import { startNatsServer } from "#test/peers/nats-server.ts";
import { peerFor } from "#test/peers/peer.ts";
import { createServed } from "./served.ts";

/** `atImport` is on line 3 of the file, and `body` on line 6. Each call of `mark` leaves a line in the file `marks`. */
const source = (id, { atImport = "", body = "" }) => `import { defineFunction, defineMachineEvent } from "lightsout";
const mark = () => process.getBuiltinModule("fs").appendFileSync("marks", "${id}\\n");
${atImport}
const on = defineMachineEvent("${id}");
export default defineFunction({ id: "${id}", apiVersion: 2, on, uses: ["inventory", "power"] }, async ({ event, step, ports }) => {
  ${body}
});`;

const busy = /kept its process busy for \d+s/;
const memory = /used more than 400 MiB/;

/** Mistakes in a run: its code, and the reason of its failure. */
const inRun = {
  rejection: ['await step.run("post", () => void fetch(process.env.BROKEN_URL));', /not awaited, and failed: fetch failed/],
  "open-step": ['step.sleep("nap", "1h"); return "done";', /step "nap" was not awaited\. Add await before step\.sleep/],
  timer: ['setTimeout(() => { throw new Error("boom"); }, 50);', /uncaught exception: boom/],
  exit: ['await step.run("leave", () => process.exit(3));', /process\.exit\(3\) was called/],
  loop: ["for (;;);", busy],
  "port-loop": ['for (;;) ports.inventory.has("gpu");', busy],
  // On a busy host, the time limit comes first.
  flood: ['for (;;) ports.inventory.learnPatience("other-1");', /1000 calls of ports are open at once|kept its process busy/],
  // The step's timeout extends the time limit, which would otherwise come first on a busy host.
  leak: ['await step.run("fill", () => { for (const all = []; ; ) all.push(new Array(100_000).fill(0.5)); }, { timeout: "3m" });', memory],
  "buffer-leak": [
    'await step.run("fill", async () => { for (const all = []; ; await null) all.push(Buffer.alloc(2 ** 22, 1)); }, { timeout: "3m" });',
    memory,
  ],
  crash: ['await step.run("crash", () => process.reallyExit(7));', /its process exited with code 7/],
};

const atImport = {
  "import-throw": ['throw new Error("no token");', /cannot be loaded: Error: no token/],
  "import-exit": ["process.exit(1);", /process\.exit\(1\) was called/],
  "import-rejection": ['Promise.reject(new Error("stray"));', /not awaited, and failed: stray/],
  "import-timer": ['setInterval(() => { throw new Error("tick"); }, 500);', /uncaught exception: tick/],
  "import-loop": ["mark(); for (;;);", busy],
  // An import cannot extend the time limit, which comes first on a busy host. faults.test.ts tests the memory limit alone.
  "import-leak": ["mark(); for (const all = []; ; ) all.push(Buffer.alloc(2 ** 22, 1));", new RegExp(`${memory.source}|${busy.source}`)],
};

const files = Object.fromEntries([
  ...Object.entries(inRun).map(([id, [body]]) => [`${id}.ts`, source(id, { body: `mark(); ${body}` })]),
  ...Object.entries(atImport).map(([id, [code]]) => [`${id}.ts`, source(id, { atImport: code })]),
  ["hang.ts", source("hang", { body: 'await step.run("hang", () => new Promise(() => {}), { timeout: "50m" });' })],
]);

async function natsUrl(context) {
  const nats = await startNatsServer(peerFor(context, "nats-server"));
  context.onTestFinished(() => nats.close());
  return `nats://${nats.url}`;
}

for (const name of ["the embedded store", "nats-server"]) {
  describe.concurrent(`lightsout serve on ${name}`, { tags: name === "nats-server" ? ["peer"] : [] }, () => {
    test("recovers a hung machine once while each mistake fails only its own function", { timeout: 600_000 }, async (context) => {
      const { expect } = context;
      const store = name === "nats-server" ? await natsUrl(context) : undefined;
      const broken = createServer((socket) => socket.once("data", () => socket.destroy())).listen(0, "127.0.0.1");
      context.onTestFinished(() => void broken.close());
      await once(broken, "listening");
      const env = { BROKEN_URL: `http://127.0.0.1:${broken.address().port}/` };
      const site = await createServed(context, { files, store, env, more: { functionLimits: { busy: "5s", memory: 400 } } });
      const send = async (type) => (await site.call("POST", "/v1/events", { type, data: { machine: "other-1" } })).runs[0];
      const ended = (run) =>
        site.until(`the end of ${run}`, async () => {
          const { summary } = await site.call("GET", `/v1/runs/${run}`).catch(() => ({}));
          return summary?.status === "finished" && summary.reason;
        });
      const status = async () => JSON.stringify(await site.call("GET", "/v1/status"));
      const marks = () => readFileSync(join(site.folder, "marks"), "utf8");
      await site.start();

      // A request that fails ends the loop, and with it the test.
      let isWatching = true;
      const answered = new Set();
      const watching = (async () => {
        for (; isWatching; await sleep(500)) {
          await status();
          const { questions } = await site.call("GET", "/v1/questions");
          for (const { digest, nonce, run, step } of questions) {
            // A question stays listed until its run has read the answer, and may close just before a second one.
            if (answered.has(nonce)) continue;
            answered.add(nonce);
            await site.call("POST", "/v1/events", { type: "approval-decided", data: { run, step, nonce, digest, approve: true } });
          }
        }
      })();
      const play = async () => {
        for (let count = 0; count < 40; count += 1) await send("hang");
        // Only a machine that was seen healthy is recovered, and not within the grace period after a start.
        await sleep(20_000);
        site.rack.host("gpu").faults.hang = true;
        for (const [id, [, reason]] of Object.entries(inRun)) {
          const said = await ended(await send(id));
          expect.soft(said, id).toMatch(reason);
          expect.soft(said, id).toMatch(new RegExp(`^failed: .*own/${id}\\.ts:6\\)`));
        }
        const [recovery] = await site.until("the recovery", async () => {
          const { runs } = await site.call("GET", "/v1/runs?machine=gpu&function=node-lost");
          return runs.length > 0 && runs;
        });
        expect(await ended(recovery.run)).toBe("ok");
        isWatching = false;
      };
      await Promise.all([watching, play()]).finally(() => (isWatching = false));

      const ids = [...Object.keys(inRun), ...Object.keys(atImport)];
      await site.until("status names each function", () => status().then((text) => ids.every((id) => text.includes(id))));
      const { attention: entries } = await site.call("GET", "/v1/attention");
      for (const [id, [, reason]] of Object.entries(atImport)) {
        const entry = JSON.stringify(entries.find(({ what }) => what.includes(id)));
        expect.soft(entry, id).toMatch(reason);
        expect.soft(entry, id).toContain(`own/${id}.ts:3`);
      }

      const before = marks();
      expect(before.split("\n").toSorted()).toEqual(["", ...Object.keys(inRun), "import-leak", "import-loop"].toSorted());
      await site.stop("SIGKILL");
      await site.start();
      await site.until("status names them again", () => status().then((text) => ids.every((id) => text.includes(id))));
      await sleep(3000);
      expect(marks()).toBe(before);
      expect(site.rack.host("gpu").count).toMatchObject({ off: 1, on: 1, reset: 0 });
    });
  });
}
