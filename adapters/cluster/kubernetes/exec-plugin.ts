import { spawn } from "node:child_process";
import { once } from "node:events";
import { resolve } from "node:path";
import { z } from "zod";
import { jsonOf, LightsoutError, readAll } from "#events";
import { type KubeContext, readPems } from "./kubeconfig.ts";

// https://kubernetes.io/docs/reference/config-api/client-authentication.v1/
const execCredential = z.object({
  status: z
    .object({ token: z.string(), clientCertificateData: z.string(), clientKeyData: z.string(), expirationTimestamp: z.string().nullable() })
    .partial()
    .refine((status) => status.token || (status.clientCertificateData && status.clientKeyData)),
});
export type Issued = z.output<typeof execCredential>["status"];
type Exec = NonNullable<KubeContext["user"]["exec"]>;

/** Without a terminal, a plugin that waits for a person would never end. */
const pluginMs = 60_000;
const maxOutputBytes = 1024 * 1024;

export const unanswered = (command: string): LightsoutError =>
  new LightsoutError("LO_CONFIG", `the kubeconfig's exec plugin ${command} has not responded: it may be waiting for a browser login`, {
    hint: "Log in as the user that runs Lightsout: kubectl get nodes. For a service, create a service account: lightsout init --cluster",
  });

/** Runs the exec plugin of a kubeconfig. Its messages go only to a terminal, because they may hold secrets. Throws `LO_CONFIG`. */
export async function runPlugin(
  { apiVersion, command, args, env, interactiveMode, provideClusterInfo }: Exec,
  context: KubeContext,
  closed: AbortSignal,
): Promise<Issued> {
  closed.throwIfAborted();
  const failed = (why: string) =>
    new LightsoutError("LO_CONFIG", `the kubeconfig's exec plugin ${command} ${why}`, {
      hint: "Try the kubeconfig as the user that runs Lightsout: kubectl get nodes",
    });
  const cluster = { ...context.cluster, "certificate-authority-data": Buffer.from(readPems(context).ca ?? "").toString("base64") };
  const { hasTerminal = false } = context;
  const interactive = hasTerminal && interactiveMode !== "Never";
  const request = { apiVersion, kind: "ExecCredential", spec: { interactive, ...(provideClusterInfo && { cluster }) } };
  const variables = Object.fromEntries((env ?? []).map(({ name, value }) => [name, value]));
  const child = spawn(command.includes("/") ? resolve(context.folder, command) : command, args ?? [], {
    env: { ...process.env, ...variables, KUBERNETES_EXEC_INFO: JSON.stringify(request) },
    stdio: [interactive ? "inherit" : "ignore", "pipe", hasTerminal ? "inherit" : "ignore"],
  });
  const timeout = hasTerminal ? undefined : AbortSignal.timeout(pluginMs);
  const stop = timeout ? AbortSignal.any([closed, timeout]) : closed;
  const ended = Promise.all([readAll(maxOutputBytes, child.stdout), once(child, "close", { signal: stop })]);
  const [output, [status, signal]] = await ended.catch(({ code, name }: NodeJS.ErrnoException) => {
    child.kill("SIGKILL");
    // A child of the plugin may keep the pipe open.
    child.stdout.destroy();
    // The error has the arguments, which may hold secrets.
    throw timeout?.aborted ? unanswered(command) : failed(`failed (${code ?? name})`);
  });
  if (status !== 0) throw failed(`failed (${status ?? signal})`);
  const issued = execCredential.safeParse(jsonOf(output.toString("utf8"))).data?.status;
  if (!issued) throw failed("returned no token or certificate");
  return issued;
}
