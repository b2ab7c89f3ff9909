import { existsSync } from "node:fs";
import { isAbsolute, relative } from "node:path";
import type { InitOptions } from "#adapters/cli/mod.ts";
import { requestToken } from "#adapters/cluster/kubernetes/account.ts";
import { applyManifests } from "#adapters/cluster/kubernetes/apply.ts";
import { createKubeClient, type KubeClient } from "#adapters/cluster/kubernetes/client.ts";
import { refusal } from "#adapters/cluster/kubernetes/failures.ts";
import {
  account,
  expiryOfToken,
  type KubeContext,
  type KubeconfigSource,
  loadKubeconfig,
} from "#adapters/cluster/kubernetes/kubeconfig.ts";
import { everything, review } from "#adapters/cluster/kubernetes/permissions.ts";
import { type Clock, explain, LightsoutError, present, shellWord, systemClock } from "#events";
import { expiresSoonMs } from "../../../login-expiry.ts";
import type { Config } from "../../../schema/schema.ts";
import { agrees } from "../questions.ts";
import { chooseLoginFile, type LoginFile, withToken, writeLogin } from "./account-login.ts";
import { findLacking, type Lacking, manifestsFor } from "./account-rights.ts";

export interface AccountTask {
  readonly asked: Pick<InitOptions, "terminal" | "say">;
  /** A flag has answered the question with yes. */
  readonly agreed?: boolean;
  /** The kubeconfig of somebody who may create accounts and roles. */
  readonly admin: KubeconfigSource;
  /** The folder of `lightsout.yaml`. */
  readonly folder: string;
  /** The configuration, if there is one. It says which rights are needed, and which kubeconfig is renewed. */
  readonly config?: Config | undefined;
  readonly clock: Clock;
}

export interface Account {
  /** `kept`: nothing was to do. After `declined` and `failed` the commands for a person have been said. */
  readonly did: "made" | "kept" | "declined" | "failed";
  /** The value of `cluster.kubeconfig`, if a login of the account is in that file. */
  readonly kubeconfig?: string;
  /** Why it has failed. This has been said already. */
  readonly error?: string;
}

/** What is still to do. */
interface Plan {
  readonly lacking: readonly Lacking[];
  readonly needsLogin: boolean;
}

const lifetimeHours = 365 * 24;
const dateOf = (at: number): string => new Date(at).toISOString().slice(0, 10);

/**
 * Shows what Lightsout's account lacks in the cluster. After a yes it creates that, and writes a kubeconfig. Each run compares afresh, so it
 * completes what a crash or a person has left, and renews a login that is near its end. Throws if the file has another cluster's login.
 */
export async function makeAccount(task: AccountTask): Promise<Account> {
  const { asked } = task;
  const admin = loadKubeconfig(task.admin);
  const login = chooseLoginFile(task.folder, task.config?.cluster, admin);
  const named = { kubeconfig: pathFrom(task.folder, login.file) };
  const unchanged = login.before ? named : {};
  const client = createKubeClient({ kubeconfig: task.admin, clock: systemClock });
  try {
    const plan = await makePlan(task, login, client);
    if (plan.lacking.length === 0 && !plan.needsLogin) {
      asked.say(`Lightsout's service account is up to date, and its kubeconfig is ${login.file}`);
      return { did: "kept", ...named };
    }
    if (await isWanted(task, plan, login, admin)) {
      await applyManifests(client, task.clock, JSON.stringify({ kind: "List", items: plan.lacking.map(({ object }) => object) }));
      if (plan.needsLogin) await logIn(task, login, admin, client);
      return { did: "made", ...named };
    }
    sayCommands(task, login, admin, "Nothing was changed. To do it yourself:");
    return { did: "declined", ...unchanged };
  } catch (error) {
    if (!(error instanceof LightsoutError) || error.code === "LO_CLI_INTERRUPTED") throw error;
    // The usual hint for a 403 is about the rights of Lightsout, not those of the person.
    const why = refusal(error)?.status === 403 ? `${error.message}. It needs an administrator's kubeconfig` : explain(error);
    asked.say(`Lightsout's account is not complete: ${why}`);
    sayCommands(task, login, admin, "Run this command again, or do it yourself:");
    return { did: "failed", error: why, ...unchanged };
  } finally {
    await client.close();
  }
}

/** A path as a configuration in `folder` names it: relative if it is below that. */
export function pathFrom(folder: string, file: string): string {
  const way = relative(folder, file);
  return way.startsWith("..") || isAbsolute(way) ? file : `./${way}`;
}

async function makePlan({ clock, config }: AccountTask, { before, file }: LoginFile, client: KubeClient): Promise<Plan> {
  const lacking = await findLacking(client, manifestsFor(config));
  const endsSoon = expiryOfToken(before?.user.token ?? "") - clock.now() <= expiresSoonMs;
  // A token is void before its end if its account was deleted, even if one of that name is there again.
  return { lacking, needsLogin: !before || endsSoon || !(await isAccepted({ file, context: before.name })) };
}

async function isAccepted(kubeconfig: KubeconfigSource): Promise<boolean> {
  const client = createKubeClient({ kubeconfig, clock: systemClock });
  try {
    // Everybody who is logged in may ask this.
    await review(client, everything);
    return true;
  } catch (error) {
    if ([401, 403].includes(refusal(error)?.status ?? 0)) return false;
    throw error;
  } finally {
    await client.close();
  }
}

async function isWanted({ agreed, asked }: AccountTask, plan: Plan, login: LoginFile, admin: KubeContext): Promise<boolean> {
  const lines = [
    ...plan.lacking.flatMap((one) => one.lines),
    ...(plan.needsLogin ? [`${login.before ? "renew the" : "write a"} token, valid for up to a year, in ${login.file}`] : []),
  ];
  asked.say(`Lightsout uses its own service account, with only the permissions that it needs. For the cluster at ${admin.cluster.server}:`);
  for (const line of lines) asked.say(`  ${line}`);
  return agreed === true || (await agrees(asked.terminal, login.before ? "Update the account?" : "Create the account?"));
}

async function logIn({ asked, clock }: AccountTask, login: LoginFile, admin: KubeContext, client: KubeClient): Promise<void> {
  const { expiresAt, token } = await requestToken(client, lifetimeHours * 3600);
  const text = withToken(login, admin, token);
  if (!login.before && !(await isAccepted({ text }))) {
    throw new LightsoutError("LO_CONFIG", `${admin.cluster.server} does not accept the token that it has issued`, {
      hint: "Proxies such as Omni and Rancher use their own authentication. Use a kubeconfig that points directly to the Kubernetes API",
    });
  }
  const access = existsSync(login.file) ? "The file keeps its permissions" : "Only you can read the file";
  await writeLogin(login.file, text);
  asked.say(`  The token in ${login.file} expires on ${dateOf(expiresAt)}. ${access}, and git ignores it`);
  asked.say(
    expiresAt - clock.now() > expiresSoonMs
      ? "  `lightsout attention` warns 30 days before it expires. Run this command again to renew it"
      : "  The API server limits the token's lifetime. Raise its --service-account-max-token-expiration, and run this command again",
  );
}

function sayCommands({ admin: source, asked, config }: AccountTask, { before, file }: LoginFile, admin: KubeContext, intro: string): void {
  const kubectl = `kubectl${source.file === undefined ? "" : ` --kubeconfig ${shellWord(source.file)}`} --context ${shellWord(admin.name)}`;
  const edit = `kubectl --kubeconfig ${shellWord(file)} config`;
  const { "certificate-authority": caFile, "certificate-authority-data": caData, ...cluster } = admin.cluster;
  const flags = Object.entries(present(cluster)).flatMap(([key, value]) => (value ? [`--${key}=${shellWord(String(value))}`] : []));
  const authority = `${kubectl} config view --minify --flatten -o 'jsonpath={.clusters[0].cluster.certificate-authority-data}'`;
  const token = `"$(${kubectl} -n ${account.namespace} create token ${account.name} --duration=${lifetimeHours}h)"`;
  const user = before ? `"$(${edit} view --minify --context ${shellWord(before.name)} -o 'jsonpath={.users[0].name}')"` : "lightsout";
  const context = [
    `${edit} set-cluster lightsout ${flags.join(" ")}`,
    ...(caFile || caData ? [`${edit} set clusters.lightsout.certificate-authority-data "$(${authority})"`] : []),
    `${edit} set-context lightsout --cluster=lightsout --user=lightsout`,
    `${edit} use-context lightsout`,
  ];
  const commands = [
    ...manifestsFor(config).map((manifest) => `${kubectl} apply -f ${shellWord(manifest)}`),
    `${edit} set-credentials ${user} --token=${token}`,
    ...(before ? [] : context),
  ];
  asked.say(`  ${intro}`);
  for (const command of commands) asked.say(`    ${command}`);
}
