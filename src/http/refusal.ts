/** Why a request is not answered as it was meant: a status, a text for people, and headers. Thrown by whoever finds out. */
export class Refusal extends Error {
  readonly status: number;
  readonly headers: Readonly<Record<string, string>>;

  constructor(status: number, message: string, headers: Readonly<Record<string, string>> = {}) {
    super(message);
    this.name = "Refusal";
    this.status = status;
    this.headers = headers;
  }
}

/** This master does not lead, or no longer: the request is for who does. */
export class NotLeading extends Error {
  constructor() {
    super("this master does not lead");
    this.name = "NotLeading";
  }
}

/** The caller holds its whole share of a pool (13.17). The request had no effect, and clients retry after a 503. */
export function shareExceeded(what: string, headers: Readonly<Record<string, string>> = {}): Refusal {
  return new Refusal(503, `This caller has used up its share of ${what}: try again when its other requests have ended`, {
    "Retry-After": "1",
    ...headers,
  });
}
