import { fields, texts } from "#adapters/power/fields.ts";
import type { Clock } from "#events";
import type { ImageHeader } from "./firmware-image.ts";
import type { Host } from "./host.ts";
import { type BiosFaults, createLabBios, type LabBios, type Refuse } from "./redfish-bios.ts";
import { styleOf } from "./redfish-firmware-styles.ts";
import { addMembers, createLabJobs, type Documents, extend, type LabJob } from "./redfish-jobs.ts";
import type { Personality } from "./redfish-personalities.ts";
import { pathsOf } from "./redfish-resources.ts";
import type { Answer, BmcRequest } from "./redfish-service.ts";
import { downloadImage, type ReceivedImage } from "./redfish-upload.ts";

/** What goes wrong in updates. A test may change these at any time. */
export interface FirmwareFaults extends BiosFaults {
  /**
   * `critical`: the task is Completed with the status Critical. `stuck`: the job is Scheduled and never runs. `vanishes`: the task
   * disappears and nothing is flashed. `no-effect`: the task succeeds and the version stays. `hangs`: the task runs for ever.
   */
  update?: "failed" | "critical" | "stuck" | "vanishes" | "no-effect" | "hangs" | undefined;
  /** How long a flash takes. Default 30 s. */
  flashMs?: number;
  /** A Dell restarts the host for a BIOS image, whatever the apply time (iDRAC9 4.40). */
  restartsHost?: boolean;
  /** A Dell starts the host a second time after a job. */
  startsTwice?: boolean;
  /** The BMC restarts again this long after it began to restart for its new image. */
  restartsAgainMs?: number;
  /** Called when the BMC starts its new image. A test can change its password or certificate here. */
  onNewBmc?: () => void;
}

/** Firmware updates and BIOS settings of one simulated BMC. The version of the BIOS is `host.bios`. */
export interface LabFirmware extends Pick<LabBios, "attributes" | "pending"> {
  readonly faults: FirmwareFaults;
  /** Every image that arrived whole, also if it was refused. */
  readonly uploads: readonly ReceivedImage[];
  readonly jobs: readonly LabJob[];
  /** The names of flashes that a power cut, a reset or a BMC restart has hit. A real board might be dead. */
  readonly interrupted: readonly string[];
  answer(request: BmcRequest): Answer | undefined;
  addDocuments(docs: Documents): void;
  /** Call this whenever the BMC restarts. */
  restarted(): void;
}

const verifyMs = 5000;
const flashMs = 30_000;

/** @param restart restarts the BMC */
export function createLabFirmware(options: {
  host: Host;
  clock: Clock;
  personality: Personality;
  refuse: Refuse;
  restart(): void;
}): LabFirmware {
  const { clock, host, personality, refuse } = options;
  const paths = pathsOf(personality);
  const style = styleOf(personality.oem);
  const simpleUpdate = paths.at("UpdateService", "Actions", "UpdateService.SimpleUpdate");
  const faults: FirmwareFaults = {};
  const jobs = createLabJobs(style, paths, clock);
  const bios = createLabBios({ personality, style, jobs, faults, refuse });
  const uploads: ReceivedImage[] = [];
  const interrupted: string[] = [];
  /** Versions that are flashed, and run after the next restart. */
  const flashed = new Map<ImageHeader["component"], string>();
  let bmcVersion = personality.firmware;
  let inPost: LabJob[] = [];

  function interrupt(): void {
    for (const job of jobs.all.filter(({ phase }) => phase === "running")) {
      if (job.type === "FirmwareUpdate") interrupted.push(job.name);
      jobs.end(job, "failed");
    }
    inPost = [];
  }

  function startPost(): void {
    host.bios = flashed.get("bios") ?? host.bios;
    flashed.delete("bios");
    inPost = jobs.all.filter(({ phase }) => phase === "scheduled");
    for (const job of inPost) job.phase = "running";
    // A Dell needs a job, and shows the new values before that job ends.
    if (style.tracking !== "job" || inPost.some(({ type }) => type === "BIOSConfiguration")) bios.apply();
  }

  function endPost(): void {
    for (const job of inPost.splice(0)) {
      job.apply?.();
      jobs.end(job, "done");
    }
    if (faults.startsTwice) host.press("reset", "job");
  }

  const hostNow = (): { starts: number; isOff: boolean } => ({ starts: host.count.on + host.count.reset, isOff: host.power() === "off" });
  let last = hostNow();
  host.onChange(() => {
    const before = last;
    last = hostNow();
    const hasStarted = last.starts > before.starts;
    if (hasStarted || (last.isOff && !before.isOff) || host.faults.noMains) interrupt();
    if (hasStarted) startPost();
    else if (inPost.length > 0 && !host.posting()) endPost();
  });

  function schedule(job: LabJob, version: string, { parameters }: ReceivedImage): void {
    job.phase = "scheduled";
    job.apply = () => {
      if (faults.update !== "no-effect") host.bios = version;
    };
    const isImmediate = faults.restartsHost || parameters["@Redfish.OperationApplyTime"] !== "OnReset";
    if (isImmediate) host.press(host.power() === "off" ? "on" : "reset", "job");
  }

  async function flash(job: LabJob, { component, version }: ImageHeader): Promise<void> {
    job.phase = "running";
    await clock.sleep(faults.flashMs ?? flashMs);
    if (job.endedAt !== undefined || faults.update === "hangs") return;
    if (faults.update !== "no-effect") flashed.set(component, version);
    jobs.end(job, "done");
    if (component === "bmc" && !style.needsReset) options.restart();
  }

  async function install(job: LabJob, image: ReceivedImage | undefined): Promise<void> {
    const header = image?.header;
    if (header && style.taskNames) job.name = style.taskNames[header.component];
    await clock.sleep(verifyMs);
    if (!jobs.all.includes(job)) return;
    const fault = faults.update;
    if (!image || header?.model !== host.identity.model) jobs.end(job, "failed");
    else if (fault === "failed" || fault === "critical") jobs.end(job, fault);
    else if (fault === "stuck") job.phase = "stuck";
    else if (fault === "vanishes") jobs.all.splice(jobs.all.indexOf(job), 1);
    else if (style.tracking === "job" && header.component === "bios" && fault !== "hangs") schedule(job, header.version, image);
    else await flash(job, header);
  }

  function start(uri: string, receive: () => Promise<ReceivedImage | undefined>): Answer {
    if (jobs.all.some(({ phase }) => phase === "downloading" || phase === "running")) {
      return refuse(503, "Base.1.8.ServiceTemporarilyUnavailable", "The service is temporarily unavailable.");
    }
    const job = jobs.add({ type: "FirmwareUpdate", uri, phase: "downloading" });
    void receive().then((image) => install(job, image));
    return jobs.accepted(job);
  }

  function onUpload({ headers, path, upload }: BmcRequest): Answer {
    if (headers["content-length"] === undefined) return refuse(411, "Base.1.8.HeaderMissing", "Content-Length is needed.");
    if (!upload) return refuse(400, "Base.1.8.MissingOrMalformedPart", "UpdateParameters and UpdateFile are needed.");
    uploads.push(upload);
    if (upload.bytes > (style.maxImageBytes ?? upload.bytes)) return refuse(413, "Base.1.8.PayloadTooLarge", "The image is too large.");
    const target = upload.header && style.targets?.[upload.header.component];
    if (target && !texts(upload.parameters, "Targets").some((one) => one.endsWith(target))) {
      return refuse(400, "Base.1.8.PropertyValueNotInList", "The targets do not fit the image.");
    }
    return start(path, async () => upload);
  }

  return {
    faults,
    uploads,
    interrupted,
    jobs: jobs.all,
    attributes: bios.attributes,
    pending: bios.pending,
    answer(request) {
      const { body, method, path } = request;
      if (method === "GET") return jobs.monitor(path);
      if (method === "POST" && path === style.pushUri) return onUpload(request);
      if (method !== "POST" || path !== simpleUpdate || !style.simpleUpdate) return bios.answer(request);
      return start(path, async () => {
        const image = await downloadImage(fields(body));
        if (image) uploads.push(image);
        return image;
      });
    },
    addDocuments(docs) {
      const inventory = paths.at("UpdateService", "FirmwareInventory");
      const action = { target: simpleUpdate, "TransferProtocol@Redfish.AllowableValues": ["HTTP", "HTTPS"] };
      extend(docs, paths.manager, { FirmwareVersion: bmcVersion });
      extend(docs, paths.at("UpdateService"), {
        ServiceEnabled: true,
        MultipartHttpPushUri: style.pushUri,
        MaxImageSizeBytes: style.maxImageBytes,
        FirmwareInventory: { "@odata.id": inventory },
        Actions: style.simpleUpdate ? { "#UpdateService.SimpleUpdate": action } : {},
      });
      addMembers(docs, inventory, [
        { Id: "BIOS", Name: "BIOS", Version: host.bios, Updateable: true },
        { Id: "BMC", Name: "BMC", Version: bmcVersion, Updateable: true },
      ]);
      if (style.cancelsAfterMs && jobs.all.some(({ phase, type }) => type === "FirmwareUpdate" && phase === "running"))
        addMembers(docs, inventory, [{ Id: "new", Name: "Software Inventory", Status: { Health: "OK", State: "Updating" } }]);
      jobs.addDocuments(docs);
      bios.addDocuments(docs);
    },
    restarted() {
      interrupt();
      // Only Dell's jobs outlast a restart. The others then use their ids again.
      if (style.tracking !== "job") jobs.all.length = 0;
      bmcVersion = flashed.get("bmc") ?? bmcVersion;
      if (!flashed.delete("bmc")) return;
      faults.onNewBmc?.();
      if (faults.restartsAgainMs !== undefined) void clock.sleep(faults.restartsAgainMs).then(options.restart);
    },
  };
}
