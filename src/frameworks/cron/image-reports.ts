/** Reports the uploaded images of jobs to the services framework, which then keeps them (23.9). */
import { type ApiClient, type Clock, MesarchError, systemClock } from "../../sdk/index.ts";
import { repeat } from "../../util/async/abort.ts";
import { documentLimits } from "../common/documents/document.ts";
import { withinShares } from "../common/job-image-shares.ts";
import { CLIENT_HEADER, JOB_IMAGES_PATH, type JobImage } from "../common/service-access.ts";

/** An unchanged list is repeated, because the services framework may have been unable to store it. */
const REPORT_MS = 60_000;
/** Every report is written to the audit log, and most clusters have no job with an uploaded image. */
const EMPTY_REPORT_MS = 3_600_000;
/** The services framework refuses a larger document. */
const MAX_LIST_BYTES = documentLimits.jsonBytes - '{"images":}'.length;

/** Runs until the signal fires. It sends nothing while `list` returns undefined. */
export async function reportImages(
  services: Pick<ApiClient, "call">,
  list: () => JobImage[] | undefined,
  signal: AbortSignal,
  clock: Clock = systemClock,
): Promise<void> {
  let emptyDueAt = -Infinity;
  await repeat(signal, clock, async () => {
    const images = list();
    if (images !== undefined && (images.length > 0 || clock.now() >= emptyDueAt)) {
      const body = { images: withinShares(images, MAX_LIST_BYTES) };
      const call = services.call({ method: "POST", path: JOB_IMAGES_PATH, headers: { [CLIENT_HEADER]: "cron" }, body, signal });
      // The framework may be down, absent or of an earlier release.
      const isAnswered = await call.then(
        () => true,
        (error: unknown) => error instanceof MesarchError && error.code === "refused",
      );
      emptyDueAt = isAnswered && images.length === 0 ? clock.now() + EMPTY_REPORT_MS : -Infinity;
    }
    return REPORT_MS;
  });
}
