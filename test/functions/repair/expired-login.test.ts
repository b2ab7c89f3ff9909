import { expect, test } from "vitest";
import { DeviceError } from "#events";
import { machine, startSite } from "./site.ts";

// https://github.com/siderolabs/terraform-provider-talos/issues/123
test("a machine that hangs is recovered although the talosconfig has expired", async () => {
  const { box, done, pass, rig, runs, serves } = await startSite();
  const { talos } = rig.ports;
  const os = talos.of(machine);
  const refuse = () => Promise.reject(new DeviceError("LO_TALOS_AUTH", { target: machine, operation: "read", effect: "none" }, "expired"));
  // Only the handshake needs no login.
  for (const call of Object.keys(os)) if (call !== "presence" && typeof os[call] === "function") os[call] = refuse;
  talos.credential = () => ({ expiresAt: 0, roles: ["os:admin"] });
  await expect(talos.of(machine).bootId()).rejects.toThrow("expired");
  box.hang();
  await pass(10);
  expect([(await runs()).map(({ outcome }) => outcome?.status), done().off, serves()]).toEqual([["ok"], 1, true]);
});
