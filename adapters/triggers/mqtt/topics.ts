/** The topics of one site. */
export function topicsOf(site: string, discovery: string) {
  const base = `lightsout/${site}`;
  const config = (object: string) => `${discovery}/device/lightsout-${site}/${object}/config`;
  return {
    /** `online` or `offline`. */
    status: `${base}/status`,
    /** The machines that have retained topics. */
    list: `${base}/machines`,
    siteState: `${base}/state`,
    siteConfig: config("site"),
    state: (machine: string) => `${base}/machine/${machine}/state`,
    // Home Assistant allows no dot here, and no machine has an underscore in its name.
    config: (machine: string) => config(`machine-${machine.replaceAll(".", "_")}`),
    command: (machine: string, button: string) => `${base}/press/${machine}/${button}`,
    /** Home Assistant publishes `online` here when it starts. */
    birth: `${discovery}/status`,
    /** Nothing listens here. `lightsout doctor` publishes to them to try its rights. */
    probes: [`${base}/doctor`, `${discovery}/device/lightsout-${site}/doctor`],
  };
}

export type Topics = ReturnType<typeof topicsOf>;
