import { withRunningFacts } from "./as-running.ts";
import { type ConfigDifference, diffConfig, placeOf } from "./diff.ts";
import { at, type Document, kindOf, mainOf } from "./documents.ts";
import { kubernetesComponents, namesImage, versionIn, withImage } from "./kubernetes.ts";
import type { ReplacedSettings } from "./port.ts";

/** Implements `replacedSettings` of the port. */
export function replacedSettings(wanted: readonly Document[], running: readonly Document[]): ReplacedSettings {
  const hostname = kindOf(running, "HostnameConfig")?.hostname ?? at(mainOf(running), "machine", "network", "hostname");
  // A generated name stays the same, because it is the name of the Node. A written one may have a domain.
  const sameFacts = withRunningFacts(wanted, running, hostname ? ["installer", "disk"] : ["installer", "disk", "hostname"]);
  const sameVersions = kubernetesComponents.reduce<readonly Document[]>((now, component) => {
    const version = versionIn(running, component);
    return version !== undefined && namesImage(now, component) ? withImage(now, component, version) : now;
  }, sameFacts);
  const differences = diffConfig(sameVersions, running);
  const keys = (kind: ConfigDifference["is"]): string[] => differences.filter(({ is }) => is === kind).map(placeOf);
  return { dropped: keys("unwanted"), changed: keys("different"), added: keys("missing") };
}
