/** Answers the services framework's questions about failed requests; see frameworks/routing/failed-requests.ts. */
import { pauseAfterError } from "../../core/model/usage-reports.ts";
import { type Answer, INQUIRY_PATH, type InquiryPoll, type InquiryResponse } from "../../frameworks/routing/failed-requests.ts";
import type { ApiClient } from "../../sdk/index.ts";
import { repeat } from "../../util/async/abort.ts";
import type { Clock } from "../../util/async/clock.ts";
import { inTurns } from "../../util/async/in-turns.ts";
import type { Ingress } from "../ingress.ts";
import type { FailureLog } from "./failure-log.ts";

const RETRY_MS = 500;
const TURN_MS = 5;

export interface InquiryOptions {
  readonly ingress: Pick<Ingress, "status">;
  readonly failures: Pick<FailureLog, "find">;
  readonly client: Pick<ApiClient, "call">;
  readonly clock: Clock;
  readonly onError: (error: unknown) => void;
}

/** Resolves after the signal has fired. */
export async function answerInquiries({ ingress, failures, client, clock, onError }: InquiryOptions, signal: AbortSignal): Promise<void> {
  const answers: Answer[] = [];
  await repeat(signal, clock, async () => {
    const { host, httpPort, httpsPort } = ingress.status();
    // If the poll fails, the framework repeats its open questions.
    const body: InquiryPoll = { host, httpPort, httpsPort, answers: answers.splice(0) };
    try {
      const reply = await client.call({ method: "POST", path: INQUIRY_PATH, body, isIdempotent: true, reusesConnection: true, signal });
      const { questions } = reply.body as InquiryResponse;
      await inTurns(clock, TURN_MS, questions, ({ id, search }) => answers.push({ questionId: id, ...failures.find(search) }));
      return 0;
    } catch (error) {
      if (!signal.aborted) onError(error);
      return pauseAfterError(error, RETRY_MS);
    }
  });
}
