import { createServer } from "node:http";
import { describe, expect, it } from "vitest";
import { printable } from "#adapters/cli/mod.ts";
import type { Fact } from "#events";
import { finishedFact, parkedFact } from "#test/adapters/http/operator.ts";
import { createRig } from "./rig.ts";

const question = {
  is: "asked",
  step: "agree",
  nonce: "n",
  digest: "d",
  ask: "Go?",
  plan: {},
  from: "operators",
  until: 0,
  position: 1,
} as const;
const yes = { is: "decided", step: "agree", digest: "d", approved: true, who: "me" } as const;
const word = { is: "word", step: "power off", word: "happened", who: "me" } as const;

it.each(["power off r740-01", "power off r740-01 --wait"])("%s --json gives the reason for a refusal", async (line) => {
  const { run, operator } = await createRig();
  operator.starts("run-1");
  operator.begin("run-1", { status: "finished" });
  operator.write("run-1", { is: "finished", status: "refused", reason: "held: new fans" });
  const { exit, out } = await run(...line.split(" "), "--json");
  expect(exit).toBe(1);
  expect(JSON.parse(out)).toMatchObject({ runs: ["run-1"], refused: [{ run: "run-1", reason: "held: new fans" }] });
});

describe("--wait", () => {
  it.each<[string, number, readonly Fact[]]>([
    ["ends ok", 0, [finishedFact("ok")]],
    ["fails", 1, [finishedFact("failed")]],
    ["is refused", 1, [finishedFact("refused")]],
    ["was only observed", 1, [finishedFact("observed")]],
    ["is cancelled", 1, [finishedFact("cancelled")]],
    ["is parked", 5, [parkedFact()]],
    ["asks", 5, [question]],
    ["asked, was answered and ended", 0, [question, yes, finishedFact("ok")]],
    ["was parked, heard a word and is parked again", 5, [parkedFact(), word, parkedFact("power on")]],
    ["asked, was answered and asks again", 5, [question, yes, { ...question, step: "again" }]],
  ])("a run that %s exits with %i", async (_, code, facts) => {
    const { run, operator } = await createRig();
    operator.starts("run-1");
    operator.begin("run-1");
    operator.write("run-1", ...facts);
    const { exit, out } = await run("power", "off", "r740-01", "--wait");
    expect(exit).toBe(code);
    if (code === 5) expect(out).toMatch(/lightsout (approve|resume) run-1/);
    const document = JSON.parse((await run("power", "off", "r740-01", "--wait", "--json")).out);
    expect(document.ended[0].journal).toHaveLength(facts.length);
    // The server's summary lags behind, and still says running.
    const last = facts.at(-1)?.is;
    expect(document.ended[0].summary.status).toBe(last === "asked" ? "asking" : last);
    if (last === "finished") expect(document.ended[0].summary.outcome.status === "ok").toBe(code === 0);
  });

  it("shows the progress of a run live, even if the run has not started yet", async () => {
    const { run, operator } = await createRig();
    operator.starts("run-1");
    const { accept, follow } = operator;
    operator.accept = async (incoming) => {
      setTimeout(() => operator.begin("run-1"), 20);
      return accept(incoming);
    };
    operator.follow = async (id, onEntry) => {
      const stop = await follow(id, onEntry);
      setTimeout(() => operator.write("run-1", { is: "done", step: "look" }, finishedFact()), 5);
      return stop;
    };
    const { exit, out } = await run("emit", "power-cycle", "machine=r740-01", "--wait");
    expect([exit, out.split("\n").slice(-2)]).toEqual([0, ["00:00:00  done  look", "00:00:01  finished ok"]]);
  });

  it("the exit code follows the worst result of several runs, and is a failure if no function listens", async () => {
    const { run, operator } = await createRig();
    operator.starts("run-1", "run-2");
    operator.begin("run-1");
    operator.begin("run-2");
    operator.write("run-1", finishedFact());
    operator.write("run-2", parkedFact());
    expect((await run("power", "on", "r740-01", "--wait")).exit).toBe(5);
    operator.starts();
    expect((await run("power", "on", "r740-01", "--wait")).exit).toBe(1);
  });
});

describe("show --follow", () => {
  it("follows the run through questions and parking until it ends", async () => {
    const lines = [];
    const { run, operator } = await createRig({ hooks: { out: (line) => void lines.push(printable(line, { coloured: false })) } });
    operator.begin("run-1");
    operator.write("run-1", parkedFact());
    const following = run("show", "run-1", "--follow");
    await expect.poll(() => lines.join("\n"), { timeout: 60_000 }).toContain("Check the machine, then report what happened");
    operator.write("run-1", word, finishedFact());
    expect((await following).exit).toBe(0);
    expect(lines.splice(0).at(-1)).toBe("00:00:02  finished ok");
    await run("show", "run-1", "--follow", "--json");
    const document = JSON.parse(lines.join("\n"));
    expect(document.journal).toHaveLength(3);
  });

  it("resumes a broken stream where it broke, and gives up if it keeps breaking", async () => {
    const { run: through, operator, served } = await createRig();
    operator.begin("run-1");
    operator.write("run-1", { is: "done", step: "one" }, { is: "done", step: "two" });
    const resumedFrom: (string | undefined)[] = [];
    // Passes everything on, but cuts each stream behind its first event.
    const cutting = createServer(async (request, reply) => {
      const from = request.headers["last-event-id"];
      const upstream = await fetch(served.url + request.url, { headers: from === undefined ? {} : { "last-event-id": String(from) } });
      reply.writeHead(upstream.status, { "content-type": upstream.headers.get("content-type") ?? "" });
      if (!request.url?.endsWith("/events")) return reply.end(await upstream.text());
      resumedFrom.push(from?.toString());
      if (resumedFrom.length === 2) operator.write("run-1", finishedFact());
      const first = (await new Response(upstream.body).body?.getReader().read())?.value as Uint8Array;
      const text = Buffer.from(first).toString();
      return reply.write(text.slice(0, text.indexOf("\n\n") + 2), () => reply.destroy());
    });
    await new Promise<void>((resolve) => cutting.listen(0, "127.0.0.1", resolve));
    const address = cutting.address();
    const url = `http://127.0.0.1:${typeof address === "object" && address ? address.port : 0}`;
    const { exit, out } = await through("show", "run-1", "--follow", "--url", url);
    cutting.closeAllConnections();
    cutting.close();
    expect(exit).toBe(0);
    expect(out.match(/ {2}(one|two|finished ok)$/gm)).toEqual(["  one", "  two", "  finished ok"]);
    expect(resumedFrom).toEqual([undefined, "1", "2"]);
  });
});
