import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { pipeline } from "node:stream";
import axe from "axe-core";
import type { Browser, BrowserContextOptions, Page } from "playwright-core";
import { expect, onTestFinished } from "vitest";

export const phone: BrowserContextOptions = { viewport: { width: 390, height: 844 }, colorScheme: "dark", hasTouch: true };

/** Opens a page in a new profile. The test fails if the page throws, breaks its policy, or asks another host. */
export async function openPage(browser: Browser, url: string, options: BrowserContextOptions = {}): Promise<Page> {
  const page = await browser.newPage(options);
  const faults: string[] = [];
  page.setDefaultTimeout(100_000);
  page.on("pageerror", (error) => faults.push(String(error.stack)));
  page.on("console", (line) => /Content Security|Trusted/.test(line.text()) && faults.push(line.text()));
  page.on("request", (request) => request.url().startsWith(new URL(url).origin) || faults.push(request.url()));
  onTestFinished(async ({ task }) => {
    if (task.result?.state === "fail") {
      const shown = await page.locator("body").innerText({ timeout: 5000 }).catch(String);
      console.error(`${page.url()} showed: ${shown.slice(0, 1000)}`);
    }
    await page.close();
    expect(faults).toEqual([]);
  });
  await page.goto(url);
  return page;
}

export const button = (page: Page, name: string) => page.getByRole("button", { name, exact: true });
export const sees = (page: Page, text: string | RegExp) => page.getByText(text).filter({ visible: true }).first().waitFor();

/** Checks that axe finds nothing serious, and that the page does not scroll sideways. */
export async function expectUsable(page: Page): Promise<void> {
  if (!(await page.evaluate("'axe' in window"))) await page.evaluate(axe.source);
  const found = await page.evaluate<axe.Result[]>("axe.run({ resultTypes: ['violations'] }).then((all) => all.violations)");
  const serious = found.filter(({ impact }) => impact === "serious" || impact === "critical");
  expect(serious.flatMap(({ nodes }) => nodes.map(({ failureSummary, html }) => `${html}: ${failureSummary}`))).toEqual([]);
  expect(await page.evaluate("document.documentElement.scrollWidth")).toBe(page.viewportSize()?.width);
}

/** A network in front of a server that can be cut. */
export async function startLine(url: string) {
  const sockets = new Set<Socket>();
  let isCut = false;
  const server = createServer((socket) => {
    if (isCut) return void socket.destroy();
    sockets.add(socket);
    pipeline(socket, connect(Number(new URL(url).port), "127.0.0.1"), socket, () => undefined);
  });
  const cut = (now: boolean) => {
    isCut = now;
    for (const socket of sockets) socket.destroy();
  };
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => {
    cut(true);
    server.close();
  });
  const bytes = () => [...sockets].reduce((sum, socket) => sum + socket.bytesWritten, 0);
  return { cut, bytes, url: `http://127.0.0.1:${(server.address() as AddressInfo).port}` };
}

type Call = [method: string, path: string, body: object];
type Field = { name: string; type?: string; choices?: string[] };
type Order = { fields: Field[]; request(target: string, values: object, asOf: string): Call };

/** The request of each order of the page, with all its fields filled in. */
export async function everyOrder(): Promise<Call[]> {
  // The page is checked with a browser's types, so the compiler must not follow this import.
  const all = await import(new URL("../../adapters/dashboard/page/orders.ts", import.meta.url).pathname);
  const samples: Record<string, unknown> = { at: "2027-06-30T20:00:00.000Z", for: "2m", version: "v1.2.3", to: 2 };
  const filled = ({ choices, name, type }: Field) => [name, type === "checkbox" || (choices?.[0] ?? samples[name] ?? "x")];
  const others = [all.stop({ id: "x" }), ...all.resumptions("x", "x"), all.retry, all.cancelWake(samples.at), all.freeze, all.unfreeze];
  const orders: Order[] = [...Object.values(all.orders), ...Object.values(all.poolOrders), ...others];
  return orders.map(({ fields, request }) => request("x", Object.fromEntries(fields.map(filled)), new Date().toISOString()));
}
