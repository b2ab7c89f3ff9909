import { redirectUriOf } from "#adapters/http/sign-on/settings.ts";
import type { Config } from "../../schema/schema.ts";
import { broken, type DoctorFinding, ok } from "./check.ts";

/** Shows the redirect URI, and checks the provider and the client secret. Lightsout runs without the provider, so a failure is a warning. */
export async function checkSignOn({ http: { signOn, url } }: Config, signal: AbortSignal): Promise<readonly DoctorFinding[]> {
  if (!signOn || url === undefined) return [];
  const redirectUri = redirectUriOf(url);
  const redirect = ok("redirect URI", `the provider must allow ${redirectUri}`);
  const { discover } = await import("#adapters/http/sign-on/provider.ts");
  try {
    await (await discover(signOn, signal)).checkClient(redirectUri);
    return [redirect, ok("provider", `${signOn.issuer} answers, and does not reject the client ${signOn.clientId}`)];
  } catch (error) {
    return [redirect, { ...broken("provider", error), result: "warning" }];
  }
}
