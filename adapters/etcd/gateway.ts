import { request } from "undici";
import { z } from "zod";
import { explain, LightsoutError } from "#events";
import { readText } from "../files/read.ts";
import { createAgent } from "../http-client.ts";
import { hostInUrl } from "../url-host.ts";
import type { Etcd } from "./port.ts";

/** The client port of the members, and the PEM files of a client. */
export type EtcdLogin = Readonly<Record<"ca" | "cert" | "key", string>> & { readonly port: number };

const timeoutMs = 4000;

// The gateway writes 64-bit numbers as text, and leaves out what is zero, false or empty.
const count = z
  .string()
  .regex(/^\d{1,20}$/)
  .transform(BigInt);
const id = count.transform((number) => number.toString(16).padStart(16, "0"));
const texts = z.array(z.string()).default([]);
const isLearner = z.boolean().default(false);

const memberList = z.object({ members: z.array(z.object({ ID: id, name: z.string().default(""), peerURLs: texts, isLearner })) });
const alarmList = z.object({ alarms: z.array(z.object({ memberID: id, alarm: z.string() })).default([]) });
const status = z.object({
  header: z.object({ member_id: id }),
  leader: id.optional(),
  isLearner,
  errors: texts,
  dbSize: count.default(0n).transform(Number),
  raftIndex: count.default(0n),
  raftAppliedIndex: count.default(0n),
});

/**
 * Asks etcd's JSON gateway over mutual TLS. It reads no keys and changes nothing. The files are read for each call, so a renewed certificate
 * counts at once. Every failure is `LO_ETCD`. https://etcd.io/docs/v3.5/dev-guide/api_grpc_gateway/
 */
export function createEtcdGateway(login: EtcdLogin, hostOf: (machine: string) => string | undefined): Etcd {
  return {
    of(machine) {
      const ask = async <Answer>(path: string, form: z.ZodType<Answer>, signal?: AbortSignal): Promise<Answer> => {
        try {
          const host = hostOf(machine);
          if (host === undefined) throw new Error("its address is not known");
          const { data } = form.safeParse(await post(`https://${hostInUrl(host)}:${login.port}${path}`, login, signal));
          if (data === undefined) throw new Error("the response is not from etcd");
          return data;
        } catch (error) {
          throw new LightsoutError("LO_ETCD", `etcd on ${machine}: ${path}: ${explain(error)}`, {
            hint: "Check the machine's address, and the port and the files under etcd in lightsout.yaml",
          });
        }
      };
      return {
        async members(signal) {
          const { members } = await ask("/v3/cluster/member/list", memberList, signal);
          return members.map((one) => ({ id: one.ID, name: one.name, learner: one.isLearner, peerUrls: one.peerURLs }));
        },
        async alarms(signal) {
          const { alarms } = await ask("/v3/maintenance/alarm", alarmList, signal);
          return alarms.map(({ alarm, memberID }) => ({
            member: memberID,
            alarm: alarm === "NOSPACE" ? "no-space" : alarm === "CORRUPT" ? "corrupt" : "unknown",
          }));
        },
        async status(signal) {
          const { header, isLearner, leader, raftAppliedIndex, ...rest } = await ask("/v3/maintenance/status", status, signal);
          return { ...rest, member: header.member_id, leader, learner: isLearner, raftApplied: raftAppliedIndex };
        },
      };
    },
  };
}

async function post(url: string, login: EtcdLogin, signal?: AbortSignal): Promise<unknown> {
  const [ca, cert, key] = await Promise.all([login.ca, login.cert, login.key].map((file) => readText(file, "certificate")));
  const dispatcher = createAgent({ connect: { ca, cert, key }, maxResponseSize: 2 ** 20 });
  const limit = AbortSignal.any([AbortSignal.timeout(timeoutMs), ...(signal ? [signal] : [])]);
  try {
    const { body, statusCode } = await request(url, { method: "POST", body: "{}", dispatcher, signal: limit });
    if (statusCode === 200) return await body.json();
    await body.dump();
    throw new Error(`it answered ${statusCode}`);
  } finally {
    await dispatcher.destroy();
  }
}
