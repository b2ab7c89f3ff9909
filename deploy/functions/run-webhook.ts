// Posts the result of each run that worked on a machine. Set RUN_WEBHOOK_URL in the environment of Lightsout.
import { defineFunction, runFinished } from "lightsout";

export default defineFunction(
  { id: "run-webhook", apiVersion: 2, on: runFinished },
  async ({ event, step }) => {
    if (event.data.machine === undefined) return;
    const url = process.env.RUN_WEBHOOK_URL;
    if (!url) throw new Error("RUN_WEBHOOK_URL is not set");
    // A step can be retried, so the receiver gets a key to recognise a repeated request.
    const headers = { "content-type": "application/json", "idempotency-key": event.data.run };
    await step.run("post", async (signal) => {
      const response = await fetch(url, {
        method: "POST",
        headers,
        body: JSON.stringify(event.data),
        signal,
      });
      if (!response.ok) throw new Error(`The webhook answered ${response.status}`);
    });
  },
);
