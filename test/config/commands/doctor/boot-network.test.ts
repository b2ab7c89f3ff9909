import { expect, test } from "vitest";
import { checkBootNetwork } from "#config/commands/doctor/netboot.ts";
import { parseConfig } from "#config/load.ts";

const card = (address: string, cidr: string) => ({
  ...{ address, cidr, netmask: "255.255.255.0", family: "IPv4" as const, mac: "52:54:00:00:00:01", internal: false },
});
const interfaces = { eth0: [card("10.0.10.2", "10.0.10.2/24")], eth1: [card("10.0.20.2", "10.0.20.2/24")] };

/** What doctor says of a boot server that listens at `netboot`, beside an API at `http` and a BMC at `bmc`. */
function judged({ netboot = "10.0.20.2", http = "127.0.0.1", bmc = "10.0.10.21", address = "10.0.20.21" }) {
  const yaml = `
site: test
http: { listen: "${http}:7480", tokens: [{ name: me, role: admin, sha256: ${"ab".repeat(32)} }] }
netboot: { listen: "${netboot}:7481", url: "http://10.0.20.2:7481" }
machines:
  - { name: gpu-01, address: ${address}, bmc: { kind: ipmi, address: ${bmc}, user: a, password: "\${env:PASSWORD}" } }
`;
  const config = parseConfig(yaml, { file: "lightsout.yaml", folder: "/nowhere", env: { PASSWORD: "secret" } });
  return checkBootNetwork(config, interfaces).map(({ result, seen }) => `${result}: ${seen}`);
}

test.each([
  [{}, ["ok: neither BMCs nor the API are in 10.0.20.2/24, where machines boot"]],
  [{ netboot: "127.0.0.1" }, []],
  [{ netboot: "0.0.0.0" }, ["warning: the boot server listens on every network of this host (0.0.0.0)"]],
  [{ bmc: "10.0.20.121" }, ["warning: the BMCs of gpu-01 can be reached from 10.0.20.2/24, where machines boot"]],
  [{ http: "0.0.0.0" }, ["warning: the API can be reached from 10.0.20.2/24, where machines boot"]],
  [{ http: "10.0.20.2" }, ["warning: the API can be reached from 10.0.20.2/24, where machines boot"]],
  // AMT answers at the machine's own address.
  [{ bmc: "10.0.20.21" }, ["ok: neither BMCs nor the API are in 10.0.20.2/24, where machines boot"]],
])("reports a boot network that is not separate: %o", (given, seen) => {
  expect(judged(given)).toEqual(seen);
});
