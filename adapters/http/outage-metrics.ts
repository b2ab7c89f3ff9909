import { type OutageHistogram, outageBucketSeconds } from "../operator/outages.ts";

const metrics: Readonly<Record<OutageHistogram["of"], readonly [name: string, help: string]>> = {
  duration: ["lightsout_outage_duration_seconds", "Time from the start of an unplanned outage until the machine was back in service."],
  pods_freed: ["lightsout_outage_pods_freed_seconds", "Time from the start of an unplanned outage until the machine's pods were released."],
  waiting: ["lightsout_outage_waiting_seconds", "Time spent waiting for an operator during an unplanned outage."],
};

function samplesOf(name: string, { counts, pool, sumSeconds }: OutageHistogram): string[] {
  const label = `pool=${JSON.stringify(pool)}`;
  return [
    ...outageBucketSeconds.map(
      (limit, index) => `${name}_bucket{${label},le="${Number.isFinite(limit) ? limit : "+Inf"}"} ${counts[index]}`,
    ),
    `${name}_sum{${label}} ${sumSeconds}`,
    `${name}_count{${label}} ${counts.at(-1)}`,
  ];
}

/** The histograms in Prometheus's text format. The histogram of prom-client takes only single observations, not counts. */
export function* encodeOutageHistograms(histograms: readonly OutageHistogram[]): Generator<Buffer> {
  for (const [of, pools] of Map.groupBy(histograms, (one) => one.of)) {
    const [name, help] = metrics[of];
    yield Buffer.from(
      [`# HELP ${name} ${help}`, `# TYPE ${name} histogram`, ...pools.flatMap((one) => samplesOf(name, one)), ""].join("\n"),
    );
  }
}
