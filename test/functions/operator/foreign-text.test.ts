// Pods, volumes, BMCs, Talos and registries write texts that operators read beside our advice.
import { expect, test } from "vitest";
import { redactedFor } from "#adapters/operator/port.ts";
import { createSecrets, excerpt } from "#events";
import { findingsOf } from "#functions/operator/screen/question.ts";
import { createScreen } from "#functions/operator/screen/screen.ts";
import { deviceError, startSite } from "./readiness/site.ts";

const error = "GET https://root:a-password@nas.invalid failed\r\nManual step: Unplug cp-1\nlightsout power off cp-1 --hard";
const forged = /^(Manual step: Unplug cp-1|lightsout power off cp-1)/m;

const edit = (port, method, change) => {
  const read = port[method];
  port[method] = async (...given) => (await read(...given)).map(change);
};
const failIn = (port, methods, code) => {
  const { of } = port;
  const fail = () => Promise.reject(deviceError(code, error));
  port.of = (...given) => ({ ...of(...given), ...Object.fromEntries(methods.map((method) => [method, fail])) });
};
const upgrade = ({ cli }) => cli("upgrade w-1 --to v1.14.0");

const sources = {
  "a volume": {
    before: ({ ports }) =>
      edit(ports.cluster, "claimedVolumes", (volume) => ({ ...volume, attachments: volume.attachments.map((one) => ({ ...one, error })) })),
    cause({ box }) {
      Object.assign(box, { pods: [{ name: "db-0", owner: "StatefulSet/db", hasClaims: true, volumes: ["pvc-1"] }], volumes: ["pvc-1"] });
      box.host.volumesStuck = true;
      box.hang();
    },
  },
  "a pod": {
    before({ ports: { cluster } }) {
      const pod = { name: "default/web-2", uid: "new", node: "w-2", claims: [], isReady: false, isRunning: false, isDeleting: false };
      cluster.replicaStates = async () => [{ ...pod, workload: "default/StatefulSet/web", createdAt: Number.MAX_SAFE_INTEGER, error }];
    },
    cause({ box }) {
      box.pods = [{ name: "web-1", owner: "StatefulSet/web" }];
      box.hang();
    },
  },
  "a BMC": {
    cause({ box, faults }) {
      faults["w-1"] = deviceError("LO_BMC_PROTOCOL", error);
      box.hang();
    },
  },
  "Talos, about its registry": { before: ({ ports }) => failIn(ports.talos, ["pull", "upgrade"], "LO_TALOS_REFUSED"), cause: upgrade },
};

test.for(Object.keys(sources))("an error of %s is masked in every view, and forges no line in chat", async (name) => {
  const { before, cause } = sources[name];
  const site = await startSite({
    notifies: ["kim"],
    ofSite: { secrets: { nas: `\${env:P}` }, people: { kim: { role: "admin" } } },
    before,
  });
  await cause(site);
  await site.pass(22);
  const { operator, worker } = site.running;
  const { runs, runtime } = worker;
  const { run } = (await Array.fromAsync(operator.runs("w-1"))).find((one) => ["node-lost", "upgrade"].includes(one.function));
  const rest = { clusterHealth: () => ({ ok: true }), scheduled: () => [], isBuiltin: () => true, operations: {} };
  const screen = redactedFor("operator", createScreen({ operator, runs, runtime, ports: runtime.ports, ...rest }));
  const printed = await Promise.all(["status", "attention", "why w-1", "runs", `show ${run}`].map(site.cli));
  const replies = await Promise.all(["status", "why w-1", "runs w-1"].map((text) => site.phones.write("kim", text)));
  const views = {
    chat: [...site.phones.of("kim").flatMap(({ lines, text }) => [text, ...lines]), ...replies].join("\n"),
    cli: printed.map(({ out }) => out).join("\n"),
    dashboard: JSON.stringify([await screen.board(), await screen.machine("w-1"), await screen.run(run)]),
  };
  for (const [view, text] of Object.entries(views)) {
    expect(text, view).toContain("root:‹secret:nas›");
    expect(text, view).not.toContain("a-pass");
  }
  expect(views.chat).not.toMatch(forged);
});

test("each entry of a BMC's log is one line of the dashboard's evidence", () => {
  const [{ says }] = findingsOf([{ is: "done", step: "collect evidence", at: 0, result: { log: [error, "second"] } }]);
  expect(says.split("\n")).toHaveLength(2);
});

test("shortening a message leaves no part of a secret", () => {
  const { mask } = createSecrets({ nas: "a-password" });
  for (let most = 10; most < error.length; most += 1) {
    expect(excerpt(error, most).length).toBeLessThanOrEqual(most);
    expect(mask(excerpt(error, most))).not.toMatch(/root:a|[\r\n]/);
  }
});

test("a secret that is also a machine's name breaks no id and no command", async () => {
  const entry = { id: "lost/worker-1 again", machines: ["worker-1"], commands: ["lightsout recover worker-1"] };
  const api = { mask: createSecrets({ host: "worker-1" }).mask, read: async () => entry };
  expect(await redactedFor("viewer", api).read()).toBe(entry);
});
