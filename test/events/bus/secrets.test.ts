import fc from "fast-check";
import { expect, test } from "vitest";
import { z } from "zod";
import { allBuckets, allStreams, createSecrets, type EventStore, freezeRequested, planEvent } from "#events";
import { createReplacer } from "#events/util/text/replacer.ts";
import { defineEvent, defineFunction, defineMachineEvent } from "#functions/mod.ts";
import { crashEverywhere, createFakeWorld, testRun } from "#functions/testing/mod.ts";

const token = 'p@ss "w0rd"/+&=ü-Zq81';
const secrets = { token };
const site = createSecrets(secrets);
const base64 = (text: string): string => Buffer.from(text).toString("base64");
const on = defineMachineEvent("ticket");
const data = { machine: "worker-01" };
const options = { id: "ticket", apiVersion: 2, on, uses: ["secrets"] } as const;

async function everythingIn(store: EventStore): Promise<string> {
  const streams = await Promise.all(allStreams.map((stream) => store.log.read(stream, ">")));
  return JSON.stringify([streams, await Promise.all(allBuckets.map((bucket) => store.kv.list(bucket)))]);
}

test.for([
  [`Bearer ${token}.`, "Bearer ‹secret:token›."],
  [`?key=${encodeURIComponent(token)}`, "?key=‹secret:token:url›"],
  [new URLSearchParams({ token }).toString(), "token=‹secret:token:form›"],
  [JSON.stringify({ token }), '{"token":"‹secret:token:json›"}'],
  [base64(token), "‹secret:token:base64›"],
  ["nothing… ‹secret:token›", "nothing… ‹secret:token›"],
])("%s is masked", ([text, masked]) => expect(site.mask(text)).toBe(masked));

test("a secret is masked within Basic authentication, and a key line by line", () => {
  for (const user of ["a", "ab", "abc"]) expect(site.mask(base64(`${user}:${token}!`))).toMatch(/^.{2,6}‹secret:token:base64.*›.{0,6}$/);
  const key = createSecrets({ key: "BEGIN\r\nMIIEvQIBADANBgkqhkiG9w0B\r\nEND" });
  expect(key.mask("> MIIEvQIBADANBgkqhkiG9w0B")).toBe("> ‹secret:key:line-2›");
});

test("sealed data has no secret and is restored exactly, also if it contains a placeholder", () => {
  const parts = fc.constantFrom(token, base64(`u:${token}`), "‹secret:token›", "‹secret:", ":", "›", "‹", "\\", "…", "a");
  const text = fc.array(parts).map((some) => some.join(""));
  fc.assert(
    fc.property(text, text, (key, value) => {
      const sealed = site.seal({ [key]: [value, 1, null] });
      expect(JSON.stringify(sealed)).not.toContain("Zq81");
      expect(site.unseal(sealed)).toEqual({ [key]: [value, 1, null] });
    }),
  );
});

test("stored data gets the value after a rotation, and names a secret that was removed", () => {
  const sealed = site.seal(`?key=${encodeURIComponent(token)}`);
  expect(createSecrets({ token: "new token" }).unseal(sealed)).toBe("?key=new%20token");
  expect(() => createSecrets().unseal(sealed)).toThrow('the secret "token"');
});

test.for([
  ["tokn", "Did you mean token?"],
  ["constructor", "Add it under secrets in lightsout.yaml"],
])("the unknown name %s fails the run", async ([name, hint]) => {
  const spec = defineFunction(options, async ({ ports }) => ports.secrets.get(name));
  const ports = (clock) => ({ ...createFakeWorld(clock, { machines: [data.machine] }).ports });
  const { reason, status } = await testRun(spec, { data, ports, secrets });
  expect([status, reason]).toEqual(["failed", expect.stringContaining(`There is no secret "${name}". ${hint}`)]);
});

test("nothing that a run stores, sends or plans has the secret", async () => {
  const spec = defineFunction(options, async ({ ports, step }) => {
    const value = ports.secrets.get("token");
    const reject = (): never => {
      throw new Error(`401 for ${value}`);
    };
    await step.read(`GET ${value}`, async () => ({
      [value]: new URL(`https://tickets.example/?key=${encodeURIComponent(value)}`) as never,
    }));
    await step.run("wait", (_, showWait) => showWait(`queue ${value}`).then(() => undefined));
    await step.until("probe", async () => reject(), { every: "1s", within: "3s" });
    await step.notify("tell", `used ${value}`);
    await step.emit("freeze", freezeRequested, { reason: value });
    await step.approve("ask", { ask: `Use ${value}?`, plan: { value }, within: "1m" }).catch(() => undefined);
    await step.run("fail", reject);
  });
  const seen: string[] = [];
  const run = await testRun(spec, {
    ...{ data, ports: {}, secrets },
    async meanwhile({ runtime }) {
      seen.push(JSON.stringify(await planEvent(runtime, { type: "ticket", data, source: "test", origin: "operator" })));
      await runtime.store.kv.watch("runs", () => void runtime.store.kv.list("runs").then((runs) => seen.push(JSON.stringify(runs))));
    },
  });
  expect([run.status, run.reason, run.messages]).toEqual(["failed", "401 for ‹secret:token›", ["used ‹secret:token›"]]);
  expect(run.lines).toContain('asked "ask": Use ‹secret:token›?');
  expect(seen[0]).toContain("GET ‹secret:token›");
  expect(seen.slice(1).join()).toContain('"reason":"401 for ‹secret:token›"');
  expect(seen.join() + (await everythingIn(run.store))).not.toContain("Zq81");
});

test("after a crash at any point, a step returns the same result as the first time", async () => {
  const spec = defineFunction(options, async ({ ports, step }) => {
    const expected = [`Basic ${base64(`user:${ports.secrets.get("token")}`)}`, token, "‹secret:token›"];
    const result = await step.run("log in", () => expected);
    await step.sleep("wait", "1s");
    expect(result).toEqual(expected);
    return `sent ${result[1]}`;
  });
  await crashEverywhere(spec, { world: () => undefined, ports: () => ({}), data, secrets }, ({ journal, reason, status }) => {
    expect([status, reason]).toEqual(["ok", "sent ‹secret:token›"]);
    expect(JSON.stringify(journal)).not.toContain("Zq81");
  });
});

test("a site's event is stored masked, and its function gets the secret, which alone fits the schema", async () => {
  const hook = "https://chat.example/hooks/Zq81";
  const schema = z.strictObject({ url: z.url(), text: z.string() });
  const posted = defineEvent("posted", { schema, key: ({ url }) => url, origin: "external" });
  const received: unknown[] = [];
  const receiver = defineFunction({ id: "post", on: posted }, async ({ event }) => void received.push(event.data));
  const spec = defineFunction(options, async ({ ports, step }) => {
    await step.emit("post", posted, { url: ports.secrets.get("hook"), text: "‹secret:hook›" });
    await step.sleep("wait", "1m");
  });
  const run = await testRun(spec, { data, ports: {}, secrets: { hook }, others: [receiver] });
  expect(received).toEqual([{ url: hook, text: "‹secret:hook›" }]);
  expect(await everythingIn(run.store)).not.toContain("Zq81");
});

test("an action whose name contains a secret is not begun, because a rotation would rename and repeat it", async () => {
  const spec = defineFunction(options, async ({ step }) => void (await step.restart(`restart ${token}`, "worker-01")));
  const { lines } = await testRun(spec, { data, ports: {}, secrets });
  expect(lines.slice(1)).toEqual(['finished failed: The name of step "restart ‹secret:token›" contains a secret. Rename the step']);
});

test("a secret of 64 KiB is masked, and so are the others beside it", () => {
  const bundle = Array.from({ length: 1000 }, (_, line) => base64(`line ${line} of the certificate bundle`.padEnd(48, "."))).join("\n");
  const large = createSecrets({ bundle, token });
  const text = `${bundle} ${token} ${Buffer.from(bundle).toString("hex")} ${bundle.split("\n")[499]}`;
  expect(large.mask(text)).toBe("‹secret:bundle› ‹secret:token› ‹secret:bundle:hex› ‹secret:bundle:line-500›");
  expect(large.unseal(large.seal(text))).toBe(text);
});

test("the search for secrets finds what a regular expression finds", () => {
  const letters = (minLength) => fc.string({ unit: fc.constantFrom("a", "b", "‹"), minLength, maxLength: 9 });
  const cases = fc.tuple(fc.array(letters(6), { minLength: 1 }), fc.array(fc.tuple(letters(0), fc.nat())));
  fc.assert(
    fc.property(cases, ([searched, parts]) => {
      const text = parts.map(([filler, nth]) => filler + searched[nth % searched.length]).join("");
      const pattern = new RegExp(searched.toSorted((one, other) => other.length - one.length).join("|"), "g");
      expect(createReplacer(searched, 6)(text, (found) => `[${found}]`)).toBe(text.replace(pattern, "[$&]"));
    }),
  );
});

const withParts = createSecrets({
  hook: "https://ci:p%40ssword@chat.example/notifications/T0Zq81abcd?sig=Zq81zz&format=compact",
  login: JSON.stringify({
    user: "deployer",
    machine: "worker-01",
    login: { password: "hunterZq" },
    urls: ["https://a.example/hooks/Zq81"],
  }),
});

test.for([
  ["Cannot POST /notifications/T0Zq81abcd", "Cannot POST ‹secret:hook:path›"],
  ["%2Fnotifications%2FT0Zq81abcd", "‹secret:hook:path:url›"],
  ["no channel T0Zq81abcd", "no channel ‹secret:hook:path-2›"],
  ["bad signature Zq81zz", "bad signature ‹secret:hook:query-1›"],
  ["ci, p@ssword", "ci, ‹secret:hook:password›"],
  ["deployer may not use hunterZq", "deployer may not use ‹secret:login:field-3›"],
  ["404 /hooks/Zq81", "404 ‹secret:login:field-4-path›"],
  ["compact notifications from chat.example", "compact notifications from chat.example"],
])("the part of a secret in %s is masked", ([text, masked]) => {
  expect(withParts.mask(text)).toBe(masked);
  expect(withParts.unseal(withParts.seal(text))).toBe(text);
});

test("a machine whose name is a part of a secret still gets its event, and the other parts stay hidden", async () => {
  const login = JSON.stringify({ machine: "worker-01", password: "hunterZq81" });
  const spec = defineFunction(options, async ({ event, step }) => {
    await step.notify("tell", "hunterZq81 was refused");
    await step.emit("freeze", freezeRequested, { reason: "hunterZq81 was refused" });
    await step.read("log in", () => ({ sent: "hunterZq81" }));
    expect(event.data.machine).toBe("worker-01");
  });
  const run = await testRun(spec, { data, ports: {}, secrets: { login } });
  expect(run.journal[0]).toMatchObject({ key: "worker-01", event: { data } });
  expect([run.status, run.messages]).toEqual(["ok", ["‹secret:login:field-2› was refused"]]);
  expect(await everythingIn(run.store)).not.toContain("Zq81");
});
