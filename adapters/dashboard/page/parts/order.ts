import { h } from "preact";
import { useState } from "preact/hooks";
import { type Call, messageOf } from "../api.ts";
import { isLive, mayAct, now, tiles } from "../live.ts";
import { type Field, freeze, type Order, orders, type Values, version } from "../orders.ts";
import { toRun } from "../route.ts";
import { noteBriefly, notice, send, sendToEach, series } from "../sending.ts";
import { clock, count, joined, some } from "../words.ts";
import { closeDialog, openDialog } from "./dialog.ts";
import { html, problem, type View } from "./marks.ts";
import { preview, usePlans } from "./preview.ts";
import { upgradeText } from "./versions.ts";

const newId = (): string => crypto.getRandomValues(new Uint32Array(4)).join("-");
const nameOf = (targets: readonly string[]) => (targets.length === 1 ? targets[0] : count(targets.length, "machine"));

/** Opens the dialog of an order. Its targets are fixed from now on, whatever happens to the list behind it. */
export function openOrder(order: Order, targets: readonly string[] = [""]): void {
  const id = newId();
  const target = joined([order.scope !== "machine" && order.scope, nameOf(targets)], " ");
  openDialog(joined([order.label, target], ": "), h(OrderForm, { order, targets, id, asOf: new Date(now.value).toISOString() }));
}

/** A button that opens an order's dialog; nothing for a viewer. */
export const orderButton = (order: Order, targets: readonly string[], style = "btn-text", label = order.label): View =>
  mayAct.value && html`<button class=${style} disabled=${!isLive.value} onClick=${() => openOrder(order, targets)}>${label}</button>`;

function input({ choices, hint, label, name, preset, required, type }: Field, index: number): View {
  if (type === "checkbox") return html`<label class="row"><input type="checkbox" name=${name} defaultChecked=${preset} />${label}</label>`;
  const options = choices?.map((choice) => html`<option>${choice}</option>`);
  if (options) return html`<label>${label}<select ...${{ name, required }}><option />${options}</select></label>`;
  return html`<label>
    ${label}<input ...${{ name, required, type }} defaultValue=${preset} placeholder=${hint} autofocus=${index === 0} autocapitalize="none" />
  </label>`;
}

/** A local time as ISO 8601. One that daylight saving skips stays as it is, and the server refuses it. */
function momentOf(local: string): string {
  const date = new Date(local);
  return clock(date.getTime()) === local.slice(11, 16) ? date.toISOString() : local;
}

function valuesOf(form: HTMLFormElement, fields: readonly Field[]): Values {
  const data = new FormData(form);
  const filled = fields.flatMap(({ name, type }) => {
    const text = String(data.get(name) ?? "").trim();
    if (text === "") return [];
    return [[name, type === "checkbox" || (type === "number" ? Number(text) : type === "datetime-local" ? momentOf(text) : text)]];
  });
  return Object.fromEntries(filled);
}

const machinesOf = ({ scope }: Order, targets: readonly string[]) =>
  scope === "pool"
    ? [...tiles.value.values()].filter(({ pool }) => targets.includes(pool))
    : targets.flatMap((name) => tiles.value.get(name) ?? []);

function OrderForm({ asOf, id, order, targets }: { order: Order; targets: readonly string[]; id: string; asOf: string }): View {
  const presets = order.fields.flatMap(({ name, preset }) => (preset ? [[name, preset]] : []));
  const [{ typed, ...values }, setValues] = useState<Values>(Object.fromEntries(presets));
  const [state, setState] = useState<{ busy?: true; error?: string }>({});
  const many = targets.length > 1;
  const isSeries = many && !order.together;
  const proof = order.danger && nameOf(targets);
  const fields = [
    ...(proof ? [{ name: "typed", label: `${order.danger}. Type “${proof}”` }] : []),
    ...order.fields.filter(({ name }) => !many || name !== "confirm"),
  ];
  const toPlan = order.planned ? targets : [];
  const plans = usePlans(toPlan, (target) => order.request(target, values, asOf), JSON.stringify({ ...values, reason: undefined }));
  const going = targets.filter((target) => !many || plans.get(target)?.is !== "refuse");
  const blocked = isSeries && series.value ? "This page is still sending another request to several machines." : undefined;
  const taken = toPlan.filter((target) => tiles.value.get(target)?.run);
  const isComplete = plans.size === toPlan.length && going.length > 0 && typed === proof;
  const isReady = isComplete && !state.busy && !blocked && (isLive.value || order === freeze);

  const submit = async (event: Event & { currentTarget: HTMLFormElement }) => {
    event.preventDefault();
    const given = valuesOf(event.currentTarget, order.fields);
    const requestOf = (target: string) => order.request(target, given, asOf);
    setState({ busy: true });
    try {
      const [first = ""] = going;
      // A confirmation that had no effect is stored all the same, so a second attempt must not count as a duplicate.
      const requestId = order === orders.attest ? newId() : id;
      if (isSeries) void sendToEach(order.label, going, requestOf, id);
      else await sendOne(order, first, (many && order.together?.(going, given)) || requestOf(first), requestId);
      closeDialog();
    } catch (error) {
      setState({ error: messageOf(error) });
    }
  };
  const read = ({ currentTarget }: { currentTarget: HTMLFormElement }) => setValues(valuesOf(currentTarget, fields));

  const how = many && (order.planned ? "One machine at a time; stops at the first failure." : joined(targets));
  return html`<form onSubmit=${submit} onInput=${read} autocomplete="off">
    <p class="quiet">${order.explains} ${how} ${isSeries && order.planned && "Keep this page open."}</p>
    ${fields.map(input)}
    ${order.fields.includes(version) && html`<p class="marked">${upgradeText(machinesOf(order, targets))}</p>`}
    ${order.planned && html`<div class="preview" role="status">${preview(targets, plans, order.showsSteps)}</div>`}
    ${taken.length > 0 && html`<p class="marked">Another run is active on ${some(taken)}. Yours waits for it or replaces it.</p>`}
    ${problem(state.error ?? blocked)}
    <div class="btns">
      <button class="btn-ink btn-big" disabled=${!isReady}>${order.label}${many && `: ${going.length} of ${targets.length}`}</button>
      <button class="btn-big" type="button" onClick=${closeDialog}>Cancel</button>
    </div>
  </form>`;
}

async function sendOne(order: Order, target: string, request: Call, id: string): Promise<void> {
  const { run, warning } = await send(request, id);
  if (order.planned && run) location.hash = toRun(run);
  else if (warning) notice.value = warning;
  else if (target) noteBriefly(`${order.label}: accepted for ${target}.`);
}
