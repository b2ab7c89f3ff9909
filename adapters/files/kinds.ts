/** How the files of one kind are read. */
export interface FileRules {
  /** The largest size in bytes. */
  readonly limit: number;
  /** What to do about a larger file, or one that is no text. */
  readonly fix: string;
  /** A secret is read only in an encoding that is certain, and keeps every character. A table may also be in Windows-1252. */
  readonly form?: "secret" | "table";
}

const KiB = 2 ** 10;
const MiB = 2 ** 20;

/** The kinds of files that Lightsout reads whole. docs/reference/files.md has a row for each. */
export const fileKinds = {
  // Enough for ten thousand machines. Parsing takes about a second for each MiB.
  configuration: {
    limit: 4 * MiB,
    fix: "A configuration needs only a few lines per machine; see `lightsout file example.yaml`. For many machines, use a CSV file",
  },
  // Enough for fifty thousand machines.
  inventory: { limit: 16 * MiB, fix: "Specify a CSV file with one line for each machine", form: "table" },
  secret: { limit: 64 * KiB, fix: "Specify a file with the secret as its only content", form: "secret" },
  login: { limit: 4 * MiB, fix: "Specify a file with only the context that Lightsout needs" },
  certificate: { limit: 4 * MiB, fix: "Specify a file with only the certificates or the key, as text (PEM)" },
  // Inline manifests with custom resource definitions, such as those of Argo CD, have up to 2 MiB.
  machineConfig: {
    limit: 4 * MiB,
    fix: "Check that the path points to the right file. Large manifests belong in cni.manifests or extraManifests",
  },
  imported: { limit: MiB, fix: "Check that the path points to the right file" },
  manifest: { limit: 8 * MiB, fix: "Check that the path points to the right file" },
  code: { limit: 16 * MiB, fix: "Import large parts as packages" },
  other: { limit: 4 * MiB, fix: "Check that the path points to the right file" },
} as const satisfies Record<string, FileRules>;

export type FileKind = keyof typeof fileKinds;
