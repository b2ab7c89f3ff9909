import { RefusedError } from "#events";
import type { Assets } from "./assets.ts";
import type { Arms, Netboot } from "./port.ts";
import { createProfile } from "./profile.ts";

/** The declared settings of a machine that netboot needs. */
export interface BootDeclaration {
  readonly schematic: string;
  /** With `v`: `v1.13.9`. */
  readonly version: string;
  readonly arch: "amd64" | "arm64";
  readonly secureBoot?: boolean;
}

/**
 * Creates the netboot port that functions use.
 *
 * @param options.url URL at which machines reach the boot server
 * @param options.declared throws for a machine without a declaration
 */
export function createPreparation(options: {
  arms: Arms;
  assets: Pick<Assets, "ensure">;
  url: () => string;
  declared: (machine: string) => BootDeclaration;
  by: (machine: string) => "pxe" | "http" | "media" | "first";
  /** DHCP names the URL of an HTTP boot. */
  isInDhcp?: boolean;
  /** Whether the boot server has this iPXE program. Default: it has. */
  hasProgram?: (name: string) => boolean;
}): Netboot {
  const { arms, assets, by, declared, url } = options;
  return {
    arms,
    async prepare(machine, { wipe, ...kept }, signal) {
      const [declaration, way] = [declared(machine), by(machine)];
      const { schematic = declaration.schematic, secureBoot } = kept;
      const arch = kept.arch === "arm64" || kept.arch === "amd64" ? kept.arch : declaration.arch;
      // The address that the BMC is given follows from the declaration alone.
      if (arch !== declaration.arch && (way === "media" || way === "http")) throw undeclared(machine, `is ${arch}`, `arch: ${arch}`);
      if (secureBoot && !declaration.secureBoot && way === "media") throw undeclared(machine, "uses Secure Boot", "secureBoot: true");
      if (way === "http" && options.hasProgram?.(programOf(declaration)) === false) throw missingProgram(machine, programOf(declaration));
      if (way === "media") await assets.ensure(imageOf(declaration), signal);
      return await createProfile(assets, { version: declaration.version, schematic, arch, wipe }, signal);
    },
    way(machine) {
      const way = by(machine);
      if (way === "pxe" || way === "first") return { by: way };
      const declaration = declared(machine);
      const uri = way === "media" ? `${url()}/assets/${imageOf(declaration)}` : `${url()}/efi/${programOf(declaration)}`;
      return { by: way, uri, ...(way === "http" && options.isInDhcp && { isInDhcp: true }) };
    },
  };
}

/** The image that a machine boots as virtual media. */
export const imageOf = ({ arch, schematic, secureBoot, version }: BootDeclaration) =>
  `${schematic}/${version}/metal-${arch}${secureBoot ? "-secureboot" : ""}.iso`;

const undeclared = (machine: string, fact: string, key: string) =>
  new RefusedError(`${machine} ${fact}, and could not boot the image that its BMC would be given`, {
    hint: `Set talos.${key} for the machine in lightsout.yaml. Nothing was done`,
  });

const missingProgram = (machine: string, name: string): RefusedError =>
  new RefusedError(`${machine} boots over HTTP, but the boot server does not have iPXE's ${name}`, {
    hint: "Set netboot.programs to a folder with that file: see docs/how-to/install-talos.md#network-boot. Nothing was done",
  });

/** The same file names as in the generated dnsmasq configuration. */
const programOf = ({ arch }: BootDeclaration) => (arch === "arm64" ? "snponly-arm64.efi" : "snponly.efi");
