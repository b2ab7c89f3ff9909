import { existsSync } from "node:fs";

/** The names that `deploy/systemd/lightsout.service` uses. */
export const service = {
  name: "lightsout",
  unit: "/etc/systemd/system/lightsout.service",
  configFolder: "/etc/lightsout",
  config: "/etc/lightsout/lightsout.yaml",
  secrets: "/etc/lightsout/secrets.env",
  stateFolder: "/var/lib/lightsout",
  /** Names the setup folder. It is outside the other folders, because every user must be able to read it. */
  setupRecord: "/etc/lightsout-setup.json",
} as const;

/** Whether the service is installed, even if it is stopped. */
export const hasService = (at = (path: string): string => path): boolean => [service.unit, service.configFolder].map(at).every(existsSync);
