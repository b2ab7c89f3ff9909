import { type Browser, chromium } from "playwright-core";
import { namedPeer, peer } from "./peer.ts";

/** Where Chromium is: `CHROMIUM` names it, or it is on the path. */
export const findChromium = (): string | undefined => namedPeer("CHROMIUM") ?? peer("chromium");

/** Starts a headless Chromium. Playwright turns off what would call the internet. */
export function startChromium(executablePath = findChromium()): Promise<Browser> {
  if (executablePath === undefined) throw new Error("Chromium is not installed. Install it, or name it in CHROMIUM");
  return chromium.launch({ executablePath, args: ["--disable-gpu", "--disable-quic", "--font-render-hinting=none", "--disable-lcd-text"] });
}
