import { expect, test } from "vitest";
import { tidyVariables } from "#adapters/files/decode.ts";

test("our variables lose the CR of a file from Windows, and those of other programs stay", () => {
  const env = { LIGHTSOUT_TOKEN: "abc\r", KUBECONFIG: "/k\r", TALOSCONFIG: "/t\r\n", LIGHTSOUT_SITE: "a\rb ", KUBECONFIG_OLD: "/o\r" };
  tidyVariables(env);
  expect(env).toEqual({ LIGHTSOUT_TOKEN: "abc", KUBECONFIG: "/k", TALOSCONFIG: "/t", LIGHTSOUT_SITE: "a\rb ", KUBECONFIG_OLD: "/o\r" });
});
