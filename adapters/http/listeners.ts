import { LightsoutError } from "#events";
import type { KeyPair } from "./certificate.ts";
import { checkOpen, type Listen, type Servable, type Served, serveHttp } from "./serve.ts";

/** Servers that keep listening while the app behind them is replaced. */
export interface Listeners {
  /**
   * Serves an app as `serveHttp` does. If an app of the same `key` is already served at this address, the new app takes over without
   * interruption. If the new app is closed first, the previous one answers again. Throws `LO_RELOAD` if only one of the two has a
   * certificate.
   *
   * @param key the configuration key of the address
   */
  serve(key: `${string}.listen`, app: Servable, listen: Listen, certificate?: KeyPair): Promise<Served>;
}

/** One of the apps that are served at an address. The newest one answers. */
interface ServedApp {
  readonly app: Servable;
  certificate: KeyPair | undefined;
}

/** Creates the listeners. No server listens yet. */
export function createListeners(): Listeners {
  const open = new Map<string, { readonly apps: ServedApp[]; readonly server: Served }>();
  return {
    async serve(key, app, listen, certificate) {
      const place = `${key} ${typeof listen === "string" ? listen : `${listen.host} ${listen.port}`}`;
      const there = open.get(place);
      const apps = there?.apps ?? [];
      const before = apps.at(-1);
      if (before) {
        checkOpen(app, listen);
        if ((before.certificate === undefined) !== (certificate === undefined)) {
          throw new LightsoutError("LO_RELOAD", "TLS cannot be turned on or off at the same address while Lightsout is running", {
            hint: "Restart Lightsout to change it",
          });
        }
        before.app.endStreams();
      }
      const mine: ServedApp = { app, certificate };
      apps.push(mine);
      const server = there?.server ?? (await serveHttp(newestOf(apps, app), { listen, key, certificate }));
      open.set(place, { apps, server });
      const show = () => {
        const newest = apps.at(-1)?.certificate;
        if (newest) server.renew(newest);
      };
      show();
      return {
        url: server.url,
        renew(fresh) {
          mine.certificate = fresh;
          show();
        },
        async close() {
          apps.splice(apps.indexOf(mine), 1);
          app.endStreams();
          if (apps.length > 0) return show();
          open.delete(place);
          await server.close();
        },
      };
    },
  };
}

const newestOf = (apps: readonly ServedApp[], first: Servable): Servable => ({
  fetch: (...asked) => (apps.at(-1)?.app ?? first).fetch(...asked),
  guarded: first.guarded,
  endStreams: () => undefined,
});
