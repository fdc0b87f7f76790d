/** The subset of a browser's XMLHttpRequest that clients need to read a text stream. */
export class XmlHttpRequest extends EventTarget {
  status = 0;
  statusText = "";
  /** The text received so far. */
  response = "";
  readonly #abort = new AbortController();
  readonly #headers = new Headers();
  #method = "";
  #url = "";

  open(method: string, url: string): void {
    this.#method = method;
    this.#url = url;
  }

  setRequestHeader(name: string, value: string): void {
    this.#headers.set(name, value);
  }

  send(body: string | null): void {
    void this.#read(body).then(
      () => this.#emit("load"),
      () => this.#emit(this.#abort.signal.aborted ? "abort" : "error"),
    );
  }

  abort(): void {
    this.#abort.abort();
  }

  async #read(body: string | null): Promise<void> {
    const response = await fetch(this.#url, { method: this.#method, headers: this.#headers, body, signal: this.#abort.signal });
    this.status = response.status;
    this.statusText = response.statusText;
    for await (const text of response.body!.pipeThrough(new TextDecoderStream())) {
      this.response += text;
      this.#emit("progress");
    }
  }

  #emit(type: string): void {
    this.dispatchEvent(new Event(type));
  }
}
