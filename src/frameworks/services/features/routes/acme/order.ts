/**
 * Runs an ACME order in a worker thread. The library has an older `@peculiar/x509` than ours, and the two break each other in one
 * thread, because they share a global registry of algorithms. Loading the library would also stall the event loop.
 */
import { on } from "node:events";
import { extname, join } from "node:path";
import { Worker } from "node:worker_threads";
import type { Pause } from "../machine/acme-orders.ts";
import type { OrderMessage, OrderRequest } from "./order-worker.ts";

/** Resolves when the ingresses answer the challenge. */
type Publish = (token: string, response: string) => Promise<void>;

/** The build puts a copy beside the bundle. */
const WORKER = join(import.meta.dirname, `order-worker${extname(import.meta.filename)}`);

export class PausedError extends Error {
  readonly pause: Pause;

  constructor(message: string, pause: Pause) {
    super(message);
    this.pause = pause;
  }
}

/** Resolves with the chain and its new key, as PEM. */
export async function orderCertificate(request: OrderRequest, publish: Publish, signal: AbortSignal): Promise<string> {
  const worker = new Worker(WORKER, { workerData: request, execArgv: [] });
  try {
    for await (const [message] of on(worker, "message", { signal, close: ["exit"] }) as AsyncIterable<[OrderMessage]>) {
      if (message.type === "issued") return message.pem;
      if (message.type === "failed") throw message.pause === undefined ? new Error(message.reason) : new PausedError(message.reason, message.pause);
      await publish(message.token, message.response);
      worker.postMessage("published", []);
    }
    throw new Error("the order ended without a result");
  } finally {
    await worker.terminate();
  }
}
