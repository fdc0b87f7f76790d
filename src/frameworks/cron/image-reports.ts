/** Reports the uploaded images of jobs to the services framework, which then keeps them (23.4). */
import { type ApiClient, type Clock, systemClock } from "../../sdk/index.ts";
import { delay } from "../../util/async/abort.ts";
import { CLIENT_HEADER, JOB_IMAGES_PATH, type JobImage } from "../common/service-access.ts";

/** The services framework forgets the list at a takeover, and then removes nothing for an hour. */
const REPORT_MS = 60_000;

/** Runs until the signal fires. While no job has such an image, it sends nothing. */
export async function reportImages(
  services: Pick<ApiClient, "call">,
  list: () => JobImage[],
  signal: AbortSignal,
  clock: Clock = systemClock,
): Promise<void> {
  let isEmptyThere = true;
  while (!signal.aborted) {
    const images = list();
    if (images.length > 0 || !isEmptyThere) {
      const call = services.call({ method: "POST", path: JOB_IMAGES_PATH, headers: { [CLIENT_HEADER]: "cron" }, body: { images }, signal });
      // The framework may be down, absent or of an earlier release. A lost empty list only delays a removal.
      await call.catch(() => {});
      isEmptyThere = images.length === 0;
    }
    await delay(REPORT_MS, signal, clock).catch(() => {});
  }
}
