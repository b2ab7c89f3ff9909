import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { loadConfig } from "#config/load.ts";
import { dnsmasqOf } from "#config/wire/declared.ts";

const at = (path: string) => new URL(`../../${path}`, import.meta.url);
const secrets = { CP_01_BMC_PASSWORD: "a", R740_01_BMC_PASSWORD: "b", WS_01_BMC_PASSWORD: "c" };

test("the dnsmasq configuration in deploy/ matches the example", () => {
  const { config } = loadConfig(at("config/example.yaml").pathname, { env: secrets });
  expect(dnsmasqOf(config)).toBe(readFileSync(at("deploy/dnsmasq/lightsout.conf"), "utf8"));
});
