/** Keeps port 443 private if the cluster refuses only that part of `--publish`. Earlier releases deployed such a file in that way. */
import type { ChangeReport } from "../../frameworks/services/api/native.ts";
import type { App } from "../../frameworks/services/definitions/app.ts";
import { MesarchError } from "../../util/base/errors.ts";
import type { Translation } from "../compose/translate.ts";
import { NO_PASSTHROUGH } from "../framework-features.ts";

type DryRun = (translation: Translation) => Promise<Pick<ChangeReport, "warnings">>;

const OUTDATED = "the services framework is of an earlier release, which cannot pass TLS through until it is upgraded";

/** @param translate leaves port 443 private if it gets a reason. */
export async function withHttpsIfAccepted(translate: (refusal?: string) => Translation, dryRun: DryRun): Promise<Translation> {
  const wanted = translate();
  const hasPassthrough = wanted.group.apps.some((app) => (app as Partial<App>).routes?.some(({ tls }) => tls === "passthrough") === true);
  const refusal = hasPassthrough ? await refusalOf(wanted, dryRun) : undefined;
  if (refusal === undefined) return wanted;
  const fallback = translate(refusal);
  return (await refusalOf(fallback, dryRun)) === undefined ? fallback : wanted;
}

async function refusalOf(translation: Translation, dryRun: DryRun): Promise<string | undefined> {
  try {
    const { warnings } = await dryRun(translation);
    return warnings.some((warning) => NO_PASSTHROUGH.test(warning)) ? OUTDATED : undefined;
  } catch (error) {
    if (!(error instanceof MesarchError) || !["invalid", "refused", "conflict"].includes(error.code)) throw error;
    return NO_PASSTHROUGH.test(error.message) ? OUTDATED : `the cluster refuses its route (${error.message})`;
  }
}
