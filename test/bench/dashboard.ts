import { type ChildProcess, fork } from "node:child_process";
import { get } from "node:http";
import { setTimeout as sleep } from "node:timers/promises";
import type { Page } from "playwright-core";
import { startChromium } from "../peers/chromium.ts";
import { median } from "../soak/trend.ts";
import { addressOf, cpuMs, list, millis, serve, startWorld, untilRead, used } from "./fleet-rig.ts";

const size = 1000;
const lost = size / 50;
const pages = 50;
/** Long enough for the cluster to notice the loss, and for the runs to begin. So many at once are a storm: no run switches a machine. */
const windowMs = 70_000;

const print = (line: string) => process.stdout.write(`${line}\n`);

/**
 * The dashboard with 1,000 machines. Two Lightsouts lose 2 % of their machines at the same time: one with 50 open streams, one with none.
 * Beside them, `node:http` writes the same bytes to 50 clients. Then Chromium opens the page of the second one.
 */
export async function dashboard(): Promise<Record<string, number>> {
  const worlds = await Promise.all([startWorld(size), startWorld(size)]);
  const [watched, alone] = [serve(worlds[0].configure({})), serve(worlds[1].configure({}))];
  const raw = fork(new URL("dashboard-raw.ts", import.meta.url), { stdio: ["pipe", "pipe", "inherit", "ipc"] });
  try {
    const [watchedUrl, aloneUrl, rawUrl] = await Promise.all([addressOf(watched), addressOf(alone), addressOf(raw)]);
    await Promise.all([watchedUrl, aloneUrl].map(untilRead));
    await openStreams(rawUrl, () => undefined);
    const measured = Promise.all([usage(watched), usage(alone), usage(raw)]);
    let bytes = 0;
    await openStreams(`${watchedUrl}/screen/events`, (part) => {
      bytes += part.length;
      if (!raw.killed) raw.stdin?.write(part);
    });
    for (const world of worlds) world.lose(lost);
    const [all, none, writes] = await measured;
    const seen = (await list(watchedUrl)).filter(({ incident }) => incident).length;
    if (seen !== lost) throw new Error(`${seen} machines were seen lost, not ${lost}`);
    print(`${pages} pages for ${windowMs / 1000} s while ${lost} of ${size} machines are lost: ${Math.round(bytes / 1000)} kB to each`);
    print(`  processor time: ${millis(all.ms)} with pages, ${millis(none.ms)} without, ${millis(writes.ms)} for the raw writes`);
    print(`  longest stall: ${millis(all.stallMs)} with pages, ${millis(none.stallMs)} without`);
    // The first fleet is no longer measured, and would take processor time from the browser.
    watched.kill("SIGKILL");
    await worlds[0].close();
    const paint = await measurePaints(aloneUrl, `${rawUrl}/page`);
    const ratio = (one: number, other: number) => Math.round((one / other) * 100) / 100;
    return {
      "pages/raw": ratio(all.ms - none.ms, writes.ms),
      "with/(without+raw)": ratio(all.ms, none.ms + writes.ms),
      "paint/plain": ratio(paint, 1),
    };
  } finally {
    for (const program of [watched, alone, raw]) program.kill("SIGKILL");
    await Promise.all(worlds.map((world) => world.close()));
  }
}

async function usage(program: ChildProcess): Promise<{ readonly ms: number; readonly stallMs: number }> {
  const before = await used(program);
  await sleep(windowMs);
  const after = await used(program);
  return { ms: cpuMs(after) - cpuMs(before), stallMs: after.stallMs };
}

/** Opens the streams of all pages. `onData` gets what the first one receives. */
async function openStreams(url: string, onData: (part: Buffer) => void): Promise<void> {
  const open = (_: unknown, index: number) =>
    new Promise((resolve, reject) =>
      get(url, (stream) => resolve(index === 0 ? stream.on("data", onData) : stream.resume())).on("error", reject),
    );
  await Promise.all(Array.from({ length: pages }, open));
}

/** From the start of the navigation until Chromium has painted the sentence, which comes with the map of all machines. */
async function paintMs(page: Page, url: string): Promise<number> {
  await page.goto("about:blank");
  // After this pause the server has no board ready, as for the first person who looks.
  await sleep(5500);
  await page.goto(url);
  return page.evaluate(`new Promise((resolve) =>
    new PerformanceObserver((list) => resolve(list.getEntries()[0].renderTime)).observe({ type: "element", buffered: true }))`);
}

/** Returns the median warm paint as a multiple of that of the plain page. */
async function measurePaints(url: string, plainUrl: string): Promise<number> {
  const browser = await startChromium();
  try {
    const [cold, warm, plain]: [number[], number[], number[]] = [[], [], []];
    let files = 0;
    for (let round = 0; round < 7; round += 1) {
      const page = await browser.newPage();
      cold.push(await paintMs(page, url));
      files = await page.evaluate("performance.getEntries().reduce((sum, entry) => sum + (entry.transferSize ?? 0), 0)");
      warm.push(await paintMs(page, url));
      plain.push(await paintMs(page, plainUrl));
      await page.close();
    }
    print("first paint with content:");
    for (const [name, times] of Object.entries({ "empty cache": cold, "warm cache": warm, "one sentence of plain HTML": plain }))
      print(`  ${name}: median ${millis(median(times))} of ${times.map(Math.round).join(", ")}`);
    print(`weight: ${Math.round(files / 1000)} kB of files and ${Math.round((await firstEvent(url)).length / 1000)} kB for the board`);
    return median(warm) / median(plain);
  } finally {
    await browser.close();
  }
}

async function firstEvent(url: string): Promise<string> {
  let text = "";
  for await (const part of (await fetch(`${url}/screen/events`)).body ?? []) {
    text += Buffer.from(part).toString();
    if (text.includes("\n\n")) break;
  }
  return text;
}
