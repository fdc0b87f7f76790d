/** A framework over Mesos' HTTP API that is as small as can be: what is measured is the master. */
import { type ClientRequest, request } from "node:http";
import { HttpPipeline } from "../../src/sdk/transport/http-pipeline.ts";
import { newFrameworkId } from "../../src/sdk/index.ts";
import { Call, Call_Type } from "../../src/wire/gen/mesos/v1/scheduler/scheduler.ts";
import { encodeJson } from "../../src/wire/json/index.ts";
import { RecordDecoder } from "../../src/wire/recordio.ts";

export type Form = "json" | "x-protobuf";

const PATH = "/api/v1/scheduler";
const MAX_RECORD_BYTES = 16 * 1024 * 1024;
const SILENCE_MS = 60_000;

export class HttpFramework implements Disposable {
  /** Events that came. */
  heard = 0;
  /** Called with each. */
  onEvent: () => void = () => {};
  readonly #id = newFrameworkId();
  readonly #form: Form;
  readonly #pipeline: HttpPipeline;
  #stream: ClientRequest | undefined;
  #streamId = "";

  private constructor(port: number, form: Form) {
    this.#form = form;
    this.#pipeline = new HttpPipeline(`127.0.0.1:${port}`, SILENCE_MS);
  }

  /** Wants no offers. */
  static async subscribe(port: number, form: Form, name: string): Promise<HttpFramework> {
    const framework = new HttpFramework(port, form);
    const info = { id: { value: framework.#id }, name, user: "nobody", failoverTimeout: 60 };
    const subscribe = { frameworkInfo: info, suppressedRoles: ["*"] };
    const { promise, resolve, reject } = Promise.withResolvers<void>();
    const stream = request({ agent: false, host: "127.0.0.1", port, path: PATH, method: "POST", headers: framework.#headers() });
    framework.#stream = stream;
    const records = new RecordDecoder(MAX_RECORD_BYTES);
    stream.on("error", reject).on("response", (answer) => {
      framework.#streamId = String(answer.headers["mesos-stream-id"]);
      if (answer.statusCode !== 200) reject(new Error(`SUBSCRIBE: ${answer.statusCode}`));
      answer
        .on("error", () => {})
        .on("data", (part: Buffer) => {
          for (const _ of records.push(part)) {
            framework.heard += 1;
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
    const { status, text } = await this.#pipeline.ask({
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
    return { "Content-Type": `application/${this.#form}`, Accept: `application/${this.#form}` };
  }

  #encode(call: object): Uint8Array {
    const whole = Call.fromPartial({ ...call, frameworkId: { value: this.#id } } as Call);
    return this.#form === "json" ? Buffer.from(encodeJson(Call, whole)) : Call.encode(whole).finish();
  }
}
