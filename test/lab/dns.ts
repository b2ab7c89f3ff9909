import { notFound } from "#adapters/dns/resolver.ts";

/** Stands in for the system's lookup, so that no test asks a real DNS server. Change `records` and `mode` at any time. */
export function createLabDns(records: Record<string, readonly string[]>, servers: readonly string[] = []) {
  const waiting: (() => void)[] = [];
  const dns = {
    records,
    mode: "answers" as "answers" | "refuses" | "drops",
    /** The lookups that wait for an answer, each of which would occupy a thread. */
    waiting,
    /** Ends the lookups that wait. */
    restore(): void {
      dns.mode = "answers";
      for (const answer of waiting.splice(0)) answer();
    },
    system: {
      servers: async () => servers,
      async lookup(name: string): Promise<readonly string[]> {
        if (dns.mode === "drops") await new Promise<void>((answer) => waiting.push(answer));
        if (dns.mode === "refuses") throw Object.assign(new Error(`getaddrinfo EAI_AGAIN ${name}`), { code: "EAI_AGAIN" });
        return dns.records[name] ?? Promise.reject(notFound(name));
      },
    },
  };
  return dns;
}
