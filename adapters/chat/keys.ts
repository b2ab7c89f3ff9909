import { z } from "zod";
import { hostOf, isLoopback } from "../url-host.ts";
import { baseUrl, like, Refused, Secret, secret, section, value } from "../values.ts";

/** A section that can also be written as the value of its `main` key alone. */
export function shortOrLong<Shape extends Record<string, z.ZodType>>(main: keyof Shape & string, shape: Shape) {
  const long = (input: unknown) => (typeof input === "string" || input instanceof Secret ? { [main]: input } : input);
  const { description: _, ...inOneWord } = shape[main]?.meta() ?? {};
  return z.preprocess(long, section(shape)).meta({ inOneWord });
}

/** Whether nobody on the network can read what is sent to this URL. */
export const isConfidential = (url: URL): boolean => url.protocol === "https:" || url.protocol === "wss:" || isLoopback(hostOf(url));

/** The URL of a service. It is no secret, so it has no login and no query. */
export const serviceUrl = (example: string) => baseUrl(example, /^https?:\/\/[^\s@?#]+$/);

/** The URL of an API that gets a token. */
export const apiUrl = (usual: string) =>
  serviceUrl(usual)
    .refine((url) => isConfidential(new URL(url)), { message: "A token needs https", params: { fix: `Use a URL such as ${usual}` } })
    .prefault(usual)
    .describe("URL of the service's API.");

/** The id of a user or a channel. */
export const idLike = (grammar: RegExp, form: string) =>
  value(form, (given) => (grammar.test(given) ? given : new Refused("is not valid", `Specify ${form}`)), {
    ...like(grammar),
    type: ["string", "integer"],
  });

/** The certificate authority of a self-hosted server. */
export const ca = secret.optional().describe("Reference to the server's certificate authority, as PEM; default: the system's authorities.");
