import { expect, test } from "vitest";
import { createRig } from "./rig.ts";

const commands = [["approve", "--yes"], ["cancel"], ["show"]];

async function withQuestions(machines: Record<string, string>) {
  const rig = await createRig();
  for (const [run, machine] of Object.entries(machines)) {
    rig.operator.begin(run, { key: machine, status: "asking" });
    rig.operator.ask({ run, machine });
  }
  return rig;
}

test.each(commands)("%s takes the name of a machine with one unfinished run, and completes it", async (...words) => {
  const { operator, run } = await withQuestions({ mine: "r740-01", other: "r740-02" });
  operator.begin("ended", { status: "finished" });
  expect(await run(...words, "r740-01")).toMatchObject({ exit: 0, out: expect.stringContaining("mine") });
  expect(operator.accepted.map(({ data }) => data.run)).toEqual(words[0] === "show" ? [] : ["mine"]);
  expect((await run("complete", "--", words[0], "r7")).out).toBe("r740-01\nr740-02");
});

test.each(commands)("%s refuses an ambiguous, partial or unknown name", async (...words) => {
  const { operator, run } = await withQuestions({ one: "r740-01", two: "r740-01", "cp-01abc": "r740-02" });
  const several = await run(...words, "r740-01");
  expect(several.exit).toBe(2);
  for (const id of ["one", "two"]) expect(several.err).toContain(`${id} (power-cycle)`);
  expect(await run(...words, "cp-01")).toMatchObject({ exit: 2, err: expect.stringContaining("both a machine and the start of run") });
  for (const name of ["r740", "r740-02,cp-01"]) {
    expect(await run(...words, name)).toMatchObject({ exit: 1, err: expect.stringContaining("no machine has that name") });
  }
  expect(operator.accepted).toEqual([]);
  expect((await run(...words, "cp-01a")).exit).toBe(0);
});

test("only show falls back to a machine's latest finished run", async () => {
  const { operator, run } = await createRig();
  expect((await run("show", "r740-01")).err).toContain("r740-01 has no runs");
  for (const id of ["older", "newer"]) operator.begin(id, { status: "finished" });
  expect(JSON.parse((await run("show", "r740-01", "--json")).out).summary.run).toBe("newer");
  expect((await run("cancel", "r740-01")).err).toContain("r740-01 has no unfinished run");
  expect((await run("approve", "r740-01", "--yes")).err).toContain("r740-01 has no pending approval");
});

test.each([1, 2])("cancel takes a machine on which %i runs of one function wait for their child runs", async (count) => {
  const { operator, run } = await createRig();
  const parents = ["one", "two"].slice(0, count);
  for (const id of parents) {
    operator.begin(id, { key: "r740-01", function: "nic-stuck" });
    operator.begin(`child-${id}`, { key: "r740-01", event: { type: "power-cycle", id, source: `lightsout/test/run/${id}` } });
  }
  expect((await run("cancel", "r740-01")).exit).toBe(0);
  expect(operator.accepted.map(({ data }) => data.run).toSorted()).toEqual(parents);
});

test.each(commands)("%s finds a rollout that names the machine, but none with other machines is cancelled", async (...words) => {
  for (const machines of [["r740-01"], ["r740-01", "cp-01"]]) {
    const { operator, run } = await createRig();
    operator.begin("named", { key: "cluster", status: "asking" });
    operator.ask({ run: "named", machine: "cluster", machines });
    const isRefused = words[0] === "cancel" && machines.length > 1;
    expect(await run(...words, "r740-01")).toMatchObject(isRefused ? { exit: 1 } : { exit: 0, out: expect.stringContaining("named") });
  }
});
