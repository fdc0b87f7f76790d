/** An image, and ways to read it, for the tests of the registry client. */
import type { IncomingMessage, ServerResponse } from "node:http";
import { type Clock, systemClock } from "../../../src/util/async/clock.ts";
import { digestOf } from "../../../src/agent/images/manifest.ts";
import { readSmallBlob, type Source } from "../../../src/agent/images/source.ts";
import { Sources, type SourcesOptions } from "../../../src/agent/images/sources.ts";
import { buildImage, ImageWorld } from "./image-world.ts";

const STALL_MS = 60_000;
const { never } = ImageWorld;

export const layerBytes = Buffer.alloc(1024 ** 2, "layer");
export const image = buildImage([{ bytes: layerBytes, diffId: digestOf(layerBytes), mediaType: "application/vnd.oci.image.layer.v1.tar" }]);

/** Records the pauses between retries and skips them. The stall timeout runs in real time. */
export class SkippingClock implements Clock {
  readonly pauses: number[] = [];
  readonly now = (): number => systemClock.now();
  readonly wall = (): number => Date.UTC(2030, 0, 1);

  after(ms: number, callback: () => void): () => void {
    if (ms === STALL_MS) return systemClock.after(ms, callback);
    this.pauses.push(ms);
    return systemClock.after(0, callback);
  }
}

export function openSource(reference: string, options: Partial<SourcesOptions> = {}, taskConfig?: string): Promise<Source> {
  const sources = new Sources({ stallMs: STALL_MS, clock: new SkippingClock(), ...options });
  return sources.open(sources.parse(reference), taskConfig);
}

/** Resolves with true if the manifest and all blobs arrive intact. */
export async function pulls(reference: string, options: Partial<SourcesOptions> = {}, taskConfig?: string): Promise<boolean> {
  const source = await openSource(reference, options, taskConfig);
  const received = [await source.document(undefined, never)];
  for (const blob of image.blobs) received.push(await readSmallBlob(source, { mediaType: "", digest: digestOf(blob), size: blob.length }, never));
  return Buffer.concat(received).equals(Buffer.concat([image.manifest, ...image.blobs]));
}

export function respond(response: ServerResponse, status: number, headers: Readonly<Record<string, string>> = {}, body = ""): true {
  response.writeHead(status, headers).end(body);
  return true;
}

type Handler = (request: IncomingMessage, response: ServerResponse) => boolean;

export function requiringLogin(login: string): Handler {
  return ({ headers }, response) => headers.authorization !== `Basic ${btoa(login)}` && respond(response, 401, { "www-authenticate": "Basic" });
}

/** Issues a token at `/token`: to every client, or only for `login`. */
export function requiringToken(origin: string, login?: string): Handler {
  return ({ url = "", headers: { authorization } }, response) => {
    if (url.startsWith("/token"))
      return respond(response, login === undefined || authorization === `Basic ${btoa(login)}` ? 200 : 401, {}, JSON.stringify({ token: origin }));
    return authorization !== `Bearer ${origin}` && respond(response, 401, { "www-authenticate": `Bearer realm="${origin}/token"` });
  };
}

export function dockerConfig(logins: Readonly<Record<string, string>>, other: object = {}): string {
  return JSON.stringify({ auths: Object.fromEntries(Object.entries(logins).map(([key, login]) => [key, { auth: btoa(login) }])), ...other });
}
