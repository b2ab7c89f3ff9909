// @module-tag peer

import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { expect, onTestFinished, test } from "vitest";
import { systemClock } from "#events";
import { configured, permitFor, secret } from "#test/adapters/power/configured.ts";
import { eventually } from "#test/eventually.ts";
import { createHost } from "#test/lab/host.ts";
import { createWolCard } from "#test/lab/wol.ts";
import { peer } from "./peer.ts";

const [wakeonlan = "", etherwake = "", python = ""] = [peer("wakeonlan"), peer("etherwake"), peer("python3")];
const run = promisify(execFile);
const mac = "3c:ec:ef:12:34:5a";

async function listen() {
  const host = createHost({ name: "w1", clock: systemClock, power: "off", bootMs: 1, macs: [mac] });
  const card = await createWolCard({ host });
  onTestFinished(() => card.close());
  const first = async () => {
    await eventually(() => expect(card.packets).not.toEqual([]));
    return card.packets[0]?.toString("hex");
  };
  return { host, port: card.port, first };
}

/** What Lightsout puts on the wire. */
async function ours(password = "") {
  const { first, host, port } = await listen();
  const bmc = { kind: "wol", address: "127.0.0.1", port, ...(password && { secureOn: secret }) };
  const powers = configured({ w1: { macs: [mac], bmc } }, { clock: systemClock, password, hosts: [host] });
  await powers.of("w1").on(permitFor("power-on"));
  return first();
}

test.skipIf(!wakeonlan)("our packet equals that of wakeonlan, which wakes the simulated card", async () => {
  const { first, host, port } = await listen();
  await run(wakeonlan, ["-i", "127.0.0.1", "-p", String(port), mac]);
  expect(await first()).toBe(await ours());
  expect(host.count.on).toBe(1);
});

/** Runs a program, and prints the payload of the first frame of the EtherType 0x0842. Node has no raw sockets. */
const capture = `
import socket, subprocess, sys
frames = socket.socket(socket.AF_PACKET, socket.SOCK_RAW, socket.htons(0x0842))
frames.bind(("lo", 0))
frames.settimeout(20)
subprocess.run(sys.argv[1:], check=True, capture_output=True)
print(frames.recv(200)[14:].hex())`;

test.skipIf(!etherwake || !python || process.getuid?.() !== 0).each(["", "01:a2:b3:c4:d5:ff", "192.168.1.20"])(
  "with the SecureOn password %j, our packet equals what etherwake sends",
  async (password) => {
    const { stdout } = await run(python, ["-c", capture, etherwake, "-i", "lo", ...(password ? ["-p", password] : []), mac]);
    expect(await ours(password)).toBe(stdout.trim());
  },
);
