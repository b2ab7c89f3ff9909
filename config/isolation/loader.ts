// When the site's functions are reloaded, and what a file that cannot be loaded means for a start, a reload and a check.
import { createMemoryStore, type FunctionSpec, systemClock } from "#events";
import { folderVersion, functionFiles } from "./function-files.ts";
import { digestOf } from "./function-sources.ts";
import { openSiteCode, type SiteCode, type SiteCodeConfig } from "./site-code.ts";
import type { SiteCodeSurroundings } from "./surroundings.ts";

/** Loads the functions of one configuration. Each result must be closed. */
export type SiteCodeLoader = (config: SiteCodeConfig, surroundings: SiteCodeSurroundings) => Promise<SiteCode>;

interface Opened {
  readonly code: SiteCode;
  /** Changes with the code and its limits. */
  readonly version: string | undefined;
  /** Those of the newest configuration that uses the code. */
  readonly latest: { surroundings: SiteCodeSurroundings };
  users: number;
}

/** Why a reload must keep the code in use: the new code has lost something that works. */
function regression(next: SiteCode, before: SiteCode | undefined): Error | undefined {
  if (!before || before.unloaded) return undefined;
  const [, failure] = next.failures.entries().find(([file]) => !before.failures.has(file) && !next.wasDisabled(file)) ?? [];
  return next.unloaded?.error ?? failure;
}

const isHealthy = (code: SiteCode): boolean => code.failures.size === 0 && !code.unloaded;

/**
 * At a start, a file that cannot be loaded is reported and everything else runs, because recovery must not depend on it. A reload with
 * such a file is refused instead, unless the file was broken before. The same holds for a failed handshake.
 * Unchanged code keeps its processes, and so its state.
 */
export function createSiteCodeLoader(): SiteCodeLoader {
  let inUse: Opened | undefined;

  async function open(config: SiteCodeConfig, surroundings: SiteCodeSurroundings, version: string | undefined): Promise<Opened> {
    const latest = { surroundings };
    const code = await openSiteCode(config, {
      ...surroundings,
      log: { note: (...args) => latest.surroundings.log.note(...args) },
      machineCount: () => latest.surroundings.machineCount(),
      mask: (text) => latest.surroundings.mask(text),
    });
    const failure = regression(code, inUse?.code);
    if (!failure) return { code, version, latest, users: 0 };
    await code.close();
    throw Object.assign(failure, { message: surroundings.mask(failure.message) });
  }

  return async (config, surroundings) => {
    const { functionLimits, functions } = config;
    const version = JSON.stringify(
      functions && [functions, folderVersion(functions), functionFiles(functions).map(digestOf), functionLimits],
    );
    const opened = inUse && inUse.version === version && isHealthy(inUse.code) ? inUse : await open(config, surroundings, version);
    opened.users += 1;
    return {
      ...opened.code,
      save() {
        inUse = opened;
        opened.latest.surroundings = surroundings;
        return opened.code.save();
      },
      async close() {
        opened.users -= 1;
        if (opened.users === 0) await opened.code.close();
      },
    };
  };
}

/** For commands that only look at the functions. Throws `LO_FUNCTION` for the first file that cannot be loaded. */
export async function withSiteFunctions<Result>(
  config: SiteCodeConfig,
  use: (functions: readonly FunctionSpec[]) => Result | Promise<Result>,
): Promise<Result> {
  const store = createMemoryStore({ clock: systemClock });
  const unobserved = { log: { note: () => undefined }, machineCount: () => 0, mask: String };
  const code = await openSiteCode(config, { store, clock: systemClock, ...unobserved });
  try {
    const [failure = code.unloaded?.error] = code.failures.values();
    if (failure) throw failure;
    return await use(code.functions);
  } finally {
    await code.close();
  }
}
