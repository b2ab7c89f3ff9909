import { registerHooks } from "node:module";

// Lightsout uses only the kubeconfig reader of @kubernetes/client-node. That imports the whole generated API, 17 MB in 800 files, for two
// names. While it is loaded, its import is redirected to the two files that define them. This saves time and memory at every start.
const hooks = registerHooks({
  resolve(specifier, context, next) {
    const { parentURL = "" } = context;
    if (specifier !== "./gen/index.js" || !parentURL.endsWith("/@kubernetes/client-node/dist/config.js")) return next(specifier, context);
    const lines = ["configuration", "servers"].map((name) => `export * from "${new URL(`./gen/${name}.js`, parentURL)}";`);
    return { url: `data:text/javascript,${encodeURIComponent(lines.join(""))}`, format: "module", shortCircuit: true };
  },
});

export const { KubeConfig } = await import("@kubernetes/client-node/dist/config.js").finally(() => hooks.deregister());
export type KubeConfig = InstanceType<typeof KubeConfig>;
export { HttpMethod, RequestContext } from "@kubernetes/client-node/dist/gen/http/http.js";
