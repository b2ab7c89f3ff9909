// @module-tag peer

import { execFileSync } from "node:child_process";
import { expect, onTestFinished, test } from "vitest";
import { ipmiRig } from "./ipmi-rig.ts";
import { startIpmiSim } from "./ipmi-sim.ts";
import { peer } from "./peer.ts";

const [ipmiSim, ipmitool] = [peer("ipmi_sim", "openipmi"), peer("ipmitool")];

test.skipIf(!ipmiSim || !ipmitool)("a panic in the log of ipmi_sim is one dated entry, with the text that ipmitool shows", async () => {
  const sim = await startIpmiSim(ipmiSim);
  const { close, power } = ipmiRig(sim, {}, { user: "admin", password: "secret" });
  onTestFinished(close);
  const tool = (...args) =>
    String(execFileSync(ipmitool, [...`-I lan -H 127.0.0.1 -p ${sim.port} -U admin -P secret`.split(" "), ...args]));
  const add = (...bytes) => tool("raw", "0x0a", "0x44", ...Array.from(Buffer.concat([Buffer.from([0, 0, ...bytes])], 16), String));
  const text = "VFS: Unable to mount root fs on unknown-block(0,0)";
  tool("raw", "0x0a", "0x49", "0", "0", "0", "0x69");
  add(0x02, 0, 0, 0, 0, 0x41, 0, 0x03, 0x20, 0x56, 0x6f, 0xa1, 0x46, 0x53);
  for (const [index, part] of text.match(/.{1,11}/g).entries()) add(0xf0, 0x20, index, ...Buffer.from(part));
  add(0xf0, 0x57, 0, 0x01, 0x9c);
  expect([...tool("sel", "list").matchAll(/Linux kernel panic: (.*)/g)].map(([, part]) => part).join("")).toContain(text);

  expect(await power.eventLog({ limit: 2 })).toMatchObject([
    { at: expect.stringMatching(/^2025-10/), severity: "critical", message: `Kernel panic - not syncing: ${text}` },
    { message: expect.stringContaining("record type f0") },
  ]);
});
