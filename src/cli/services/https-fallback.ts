/** Keeps port 443 private if the cluster refuses only that part of `--publish`. */
import type { App } from "../../frameworks/services/definitions/app.ts";
import { MesarchError } from "../../util/base/errors.ts";
import type { Translation } from "../compose/translate.ts";

type DryRun = (translation: Translation) => Promise<unknown>;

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
    await dryRun(translation);
    return undefined;
  } catch (error) {
    if (!(error instanceof MesarchError) || !["invalid", "refused", "conflict"].includes(error.code)) throw error;
    return `the cluster refuses its route (${error.message})`;
  }
}
