import { once } from "node:events";
import { describe, test } from "vitest";
import { readOwnFunction } from "#test/releases/own-function.ts";
import { own, startSite } from "./rig.ts";

describe.concurrent("in the child process", () => {
  test("functions of 0.5.0 work as they did in the server", async (context) => {
    const { expect } = context;
    const site = await startSite(context, readOwnFunction("0.5.0"));
    expect(await site.run("same-machine")).toBe('ok: {"isListed":true,"isItsNode":true,"isFrozen":true}');
    expect(await site.run("traced")).toBe("ok: first second none");
    expect(await site.run("own-result")).toBe("ok: true 7");

    const queued = [await site.send("shared-queue"), await site.send("shared-queue", { machine: "other-1" })];
    expect((await Promise.all(queued.map(site.ended))).toSorted()).toEqual([
      expect.stringMatching(/^failed: the asset system does not know it/),
      expect.stringMatching(/^ok: (gpu|other-1) sees on$/),
    ]);

    const hangup = once(process, "SIGHUP");
    expect(await site.run("pulled")).toBe("ok");
    await hangup;
  });

  test("a failed run's ports stay refused in a later run, and a result that cannot be stored ends no process", async (context) => {
    const { expect } = context;
    const keeps = 'if (globalThis.kept) await globalThis.kept.state(); globalThis.kept = ports.power.of("gpu"); throw new Error("first");';
    const site = await startSite(context, {
      "keeps.ts": own("keeps", keeps, 'uses: ["power"]'),
      "large.ts": own("large", 'await step.read("dump", () => ["x".repeat(2 ** 27)], { timeout: "50m" });'),
      "looped.ts": own("looped", 'await step.read("dump", () => { const all = []; all.push(all); return all; });'),
      "pid.ts": own("pid", "return String(process.pid);"),
    });
    const pid = await site.run("pid");
    expect(await site.run("keeps")).toMatch(/^failed: first/);
    expect(await site.run("keeps")).toMatch(/^failed: the run has ended.*do not keep them for later runs/);
    expect(await site.run("large")).toMatch(/^failed: the result of step "dump" has 134217732 bytes as JSON, and the limit is 128 MiB/);
    expect(await site.run("looped")).toMatch(/^failed: the result of step "dump" cannot be stored: Converting circular/);
    expect(await site.run("pid")).toBe(pid);
  });
});
