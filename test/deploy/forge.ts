import { read } from "#test/docs/pages.ts";

export const { version } = JSON.parse(read("package.json")) as { version: string };

/** What a forge sets for `.ci/release` when the tag of this version is pushed. */
export const forge = {
  GITHUB_REF_NAME: `v${version}`,
  GITHUB_REPOSITORY: "Some-Owner/Lightsout",
  GITHUB_SERVER_URL: "https://forge.example",
  GITHUB_SHA: "0123abc",
};
