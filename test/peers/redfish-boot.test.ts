import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { permitTo, replayed } from "#test/adapters/power/redfish/replayed.ts";
import { type Recording, readRecording } from "#test/lab/redfish-replay.ts";
import { samples } from "#test/lab/redfish-samples.ts";

// Our own samples run everywhere. Recordings of real BMCs run if REDFISH_RECORDINGS names their folder.

const folder = process.env.REDFISH_RECORDINGS;
const image = "http://10.0.10.2:7481/assets/metal-amd64.iso";
const program = "http://10.0.10.2:7481/efi/snponly.efi";

/** A BMC that lists UefiHttp and has no property for its URL, with these empty drives. */
function sample(Vendor: string, drives: Record<string, { actions: string[]; MediaTypes?: string[] }>): Recording {
  const { resources } = structuredClone(samples["rests-after-post"]);
  const media = "/redfish/v1/Systems/1/VirtualMedia";
  Object.assign(resources["/redfish/v1"], { Vendor, Oem: {} });
  Object.assign(resources["/redfish/v1/Systems/1"], {
    Manufacturer: Vendor,
    VirtualMedia: { "@odata.id": media },
    Boot: {
      BootSourceOverrideEnabled: "Disabled",
      BootSourceOverrideTarget: "None",
      "BootSourceOverrideTarget@Redfish.AllowableValues": ["None", "Cd", "UefiHttp"],
    },
  });
  resources[media] = { Members: Object.keys(drives).map((id) => ({ "@odata.id": `${media}/${id}` })) };
  for (const [id, { actions, MediaTypes }] of Object.entries(drives)) {
    const listed = actions.map((name) => [`#VirtualMedia.${name}Media`, { target: `${media}/${id}/Actions/VirtualMedia.${name}Media` }]);
    resources[`${media}/${id}`] = { MediaTypes, Inserted: false, Image: null, Actions: Object.fromEntries(listed) };
  }
  return { resources };
}

const cd = (...actions: string[]) => ({ actions, MediaTypes: ["CD"] });
const own: Record<string, Recording> = {
  "one action per drive": sample("Supermicro", { Web: cd("Eject"), Url: cd("Insert") }),
  "no media types": sample("AMI", { HD1: { actions: ["Insert", "Eject"] }, CD1: { actions: ["Insert", "Eject"] } }),
  "upload drive first": sample("Lenovo", { RDOC1: cd(), EXT1: cd() }),
};

const ilos = ["alletra-ilo7", "dl325-ilo5", "dl360-ilo5", "dl360-ilo7", "dl380a-ilo6", "dl385-ilo5", "xl675d-ilo5"];
/** The drive that takes the image, and who gives the firmware the URL of an HTTP boot. */
const offers: { name: string; drive?: string; url?: "bmc" | "dhcp" }[] = [
  { name: "one action per drive", drive: "Url", url: "dhcp" },
  { name: "no media types", drive: "CD1", url: "dhcp" },
  { name: "upload drive first", drive: "EXT1", url: "dhcp" },
  { name: "cray-ex235a" },
  { name: "dell-r750-idrac9", drive: "1", url: "dhcp" },
  { name: "gigabyte-h262-ami", drive: "CD1", url: "dhcp" },
  ...ilos.map((model) => ({ name: `hpe-${model}`, drive: "2", url: "dhcp" as const })),
  { name: "intel-s2600bp" },
  { name: "lenovo-sr670v2-xcc", drive: "EXT1" },
  { name: "nvidia-bluefield3", url: "bmc" },
  { name: "nvidia-dgx-h100", url: "bmc" },
  { name: "nvidia-gb200", drive: "USB2" },
  { name: "supermicro-gb300", drive: "USB2" },
  { name: "supermicro-sys821ge", drive: "VirtualMedia1", url: "dhcp" },
  { name: "supermicro-x10" },
];

function testOffer({ drive, name, url }: (typeof offers)[number]) {
  const start = () => replayed(own[name] ?? readRecording(join(folder ?? "", `${name}.json.gz`)));
  const unsupported = { code: "LO_UNSUPPORTED" };

  test(drive ? "boots an image once, and ejects it" : "the check refuses virtual media", async () => {
    const { bmc, power } = await start();
    if (!drive) return expect(power.checkBoot("cd", image)).rejects.toMatchObject(unsupported);
    const holding = () => Object.entries(bmc.resources).flatMap(([path, { Image }]) => (Image === image ? path.split("/").slice(-1) : []));
    await power.checkBoot("cd", image);
    await power.bootOnce(permitTo("boot-once"), "cd", image);
    expect([holding(), await power.bootOverride()]).toMatchObject([[drive], { target: "cd", once: true }]);
    await power.bootOnce(permitTo("boot-once"), "none", image);
    expect([holding(), await power.bootOverride()]).toMatchObject([[], { target: "none" }]);
  });

  test(url ? `boots over HTTP once, with the URL from ${url}` : "the check refuses HTTP boot", async () => {
    const { power } = await start();
    if (!url) return expect(power.checkBoot("http", program)).rejects.toMatchObject(unsupported);
    expect(await power.checkBoot("http", program)).toEqual({ needsDhcp: url === "dhcp" });
    expect(await power.bootOnce(permitTo("boot-once"), "http", program)).toMatchObject({ did: "sent" });
    const { once, target, uri } = await power.bootOverride();
    expect([target, once, uri]).toEqual(["http", true, url === "bmc" ? program : undefined]);
    expect(await power.bootOnce(permitTo("boot-once"), "http", program)).toMatchObject({ did: "already" });
  });
}

describe.each(offers.filter(({ name }) => name in own))("$name", testOffer);
describe.each(offers.filter(({ name }) => folder && !(name in own)))("$name", { tags: "peer" }, testOffer);
