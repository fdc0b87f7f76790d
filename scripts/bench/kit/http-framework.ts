/** A minimal framework for the Mesos HTTP API, so that benchmarks measure the master and not the client. */
import { type ClientRequest, request } from "node:http";
import { HttpPipeline } from "../../../src/sdk/transport/http-pipeline.ts";
import { newFrameworkId } from "../../../src/sdk/index.ts";
import { Call, Call_Type } from "../../../src/wire/gen/mesos/v1/scheduler/scheduler.ts";
import { encodeJson } from "../../../src/wire/json/index.ts";
import { RecordDecoder } from "../../../src/wire/recordio.ts";

export type BodyEncoding = "json" | "x-protobuf";

const PATH = "/api/v1/scheduler";
const MAX_RECORD_BYTES = 16 * 1024 * 1024;
const IDLE_TIMEOUT_MS = 60_000;

export class HttpFramework implements Disposable {
  /** The number of events received. */
  received = 0;
  /** Called for each event. */
  onEvent: () => void = () => {};
  readonly #id = newFrameworkId();
  readonly #encoding: BodyEncoding;
  readonly #pipeline: HttpPipeline;
  #stream: ClientRequest | undefined;
  #streamId = "";

  private constructor(port: number, encoding: BodyEncoding) {
    this.#encoding = encoding;
    this.#pipeline = new HttpPipeline(`127.0.0.1:${port}`, IDLE_TIMEOUT_MS);
  }

  /** Subscribes with offers suppressed. */
  static async subscribe(port: number, encoding: BodyEncoding, name: string): Promise<HttpFramework> {
    const framework = new HttpFramework(port, encoding);
    const info = { id: { value: framework.#id }, name, user: "nobody", failoverTimeout: 60 };
    const subscribe = { frameworkInfo: info, suppressedRoles: ["*"] };
    const { promise, resolve, reject } = Promise.withResolvers<void>();
    const stream = request({ agent: false, host: "127.0.0.1", port, path: PATH, method: "POST", headers: framework.#headers() });
    framework.#stream = stream;
    const records = new RecordDecoder(MAX_RECORD_BYTES);
    stream.on("error", reject).on("response", (response) => {
      framework.#streamId = String(response.headers["mesos-stream-id"]);
      if (response.statusCode !== 200) reject(new Error(`SUBSCRIBE: ${response.statusCode}`));
      response
        .on("error", () => {})
        .on("data", (part: Buffer) => {
          for (const _ of records.push(part)) {
            framework.received += 1;
            framework.onEvent();
          }
          resolve();
        });
    });
    stream.end(framework.#encode({ type: Call_Type.SUBSCRIBE, subscribe }));
    await promise;
    return framework;
  }

  async call(call: object): Promise<void> {
    const { status, text } = await this.#pipeline.request({
      path: PATH,
      body: this.#encode(call),
      headers: { ...this.#headers(), "Mesos-Stream-Id": this.#streamId },
    });
    if (status !== 202) throw new Error(`${status}: ${text}`);
  }

  [Symbol.dispose](): void {
    this.#pipeline[Symbol.dispose]();
    this.#stream?.destroy();
  }

  #headers(): Record<string, string> {
    return { "Content-Type": `application/${this.#encoding}`, Accept: `application/${this.#encoding}` };
  }

  #encode(call: object): Uint8Array {
    const message = Call.fromPartial({ ...call, frameworkId: { value: this.#id } } as Call);
    return this.#encoding === "json" ? Buffer.from(encodeJson(Call, message)) : Call.encode(message).finish();
  }
}
