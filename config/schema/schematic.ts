import { z } from "zod";
import { type Schematic, schematicId } from "#adapters/machineconfig/mod.ts";
import { whole } from "#adapters/quantities.ts";
import { anyWord, choice, flag, like, Refused, section, text, value, word } from "#adapters/values.ts";
import { LightsoutError } from "#events";

const idForm = like(/^[0-9a-f]{64}$/);

const id = value(
  "the id of a schematic: 64 hexadecimal digits",
  (given) =>
    /^[0-9a-f]{64}$/.test(given)
      ? given
      : new Refused("is not the id of a schematic", "Write the 64 digits that the Image Factory returns"),
  idForm,
);

/** What the names of extensions look like. */
export const extensionForm = /^[\w./:@+-]+$/;

/** The name of an official extension. Any other text loads too: `doctor` warns of it, and the Image Factory refuses it. */
export const extension = text("an official extension such as siderolabs/intel-ucode", { anyOf: [word(extensionForm), anyWord] });

const customization = section({
  extraKernelArgs: z.array(text("a kernel argument")).optional().describe("Arguments added to the kernel's command line."),
  meta: z
    .array(
      section({
        key: whole(0, 255).describe("Number of the key in the META partition."),
        value: text("the value of this key").describe("The value of the key."),
      }),
    )
    .optional()
    .describe("The initial content of the META partition."),
  systemExtensions: section({
    officialExtensions: z.array(extension).optional().describe("Official extensions, such as siderolabs/intel-ucode."),
  })
    .optional()
    .describe("Extensions in the image."),
  bootloader: choice(["auto", "dual-boot", "grub", "sd-boot"])
    // The Image Factory does not know the word, and chooses if the key is absent.
    .transform((chosen) => (chosen === "auto" ? undefined : chosen))
    .optional()
    .describe("The boot loader in the image; by default, and with auto, the Image Factory chooses."),
  secureboot: section({
    enrollKeys: choice(["off", "manual", "if-safe", "force"]).optional().describe("When Secure Boot keys are enrolled."),
    includeWellKnownCertificates: flag.optional().describe("Enrols Microsoft's certificates too."),
  })
    .optional()
    .describe("Secure Boot in the image."),
  diskImage: section({ sectorSize: whole(512, 65_536).optional().describe("Sector size, bytes.") })
    .optional()
    .describe("Disk images."),
});

/** The id of a schematic, and its extensions and kernel arguments if they are known. */
export interface KnownSchematic {
  readonly id: string;
  readonly extensions?: readonly string[];
  readonly kernelArgs?: readonly string[];
}

/** `schematic`: its id, or its content in the format of the Image Factory, from which the id is computed. */
export const schematic = z
  .preprocess(
    (input) => (typeof input === "string" ? { id: input } : input),
    section({
      id: id.optional().describe("The schematic's id, 64 hexadecimal digits."),
      kernelArgs: z.array(text("a kernel argument")).optional().describe("With id: the kernel arguments that the schematic contains."),
      owner: text("the owner").optional().describe("Who owns the schematic at the Image Factory."),
      overlay: section({
        image: text("the overlay's image").describe("The overlay's image."),
        name: text("the overlay's name").describe("The overlay's name."),
      })
        .optional()
        .describe("The overlay of a single-board computer."),
      customization: customization.optional().describe("The image contents, in Image Factory format."),
    }),
  )
  .meta({ inOneWord: idForm })
  .transform(({ id: given, kernelArgs, ...written }, context): KnownSchematic => {
    const refuse = (message: string, fix: string) => {
      context.addIssue({ code: "custom", message, params: { fix }, input: undefined });
      return z.NEVER;
    };
    const says = written.owner ?? written.overlay ?? written.customization;
    if (given !== undefined && says !== undefined)
      return refuse("The schematic is given twice, by its id and in full", "Remove one of the two");
    if (given !== undefined) return { id: given, ...(kernelArgs && { kernelArgs }) };
    if (kernelArgs) return refuse("kernelArgs only describes a schematic that is given by its id", "Use customization.extraKernelArgs");
    if (says === undefined) return refuse("The schematic is empty", "Set the id, or customization: {} for a schematic without extensions");
    try {
      const computed = schematicId(written as Schematic);
      const { extraKernelArgs = [], systemExtensions } = written.customization ?? {};
      return { id: computed, extensions: systemExtensions?.officialExtensions ?? [], kernelArgs: extraKernelArgs };
    } catch (error) {
      if (error instanceof LightsoutError) return refuse(error.message, error.hint ?? "Set the id");
      throw error;
    }
  });

/** Thousands of machines share the extensions of their pool. */
const computed = new WeakMap<readonly string[], KnownSchematic>();

/** The schematic with exactly these official extensions. Their order does not matter. */
export function schematicOf(extensions: readonly string[]): KnownSchematic {
  const known = computed.get(extensions);
  if (known) return known;
  const sorted = [...new Set(extensions)].toSorted();
  const schematic = {
    id: schematicId({ customization: { systemExtensions: { officialExtensions: sorted } } }),
    extensions: sorted,
    kernelArgs: [],
  };
  computed.set(extensions, schematic);
  return schematic;
}
