/** Loads the file of the masters' option --sso, and follows its changes. */
import { systemClock } from "../../util/async/clock.ts";
import { readSsoSettings, type SsoSettings } from "../../security/sso/settings.ts";
import { SingleSignOn } from "../../security/sso/single-sign-on.ts";
import { loadJsonOption } from "../daemons/json-option.ts";
import { type ReloadContext, watchFiles } from "../daemons/watch-files.ts";

/** Rejects with `ConfigError`. */
export function readSsoFile(path: string): Promise<SsoSettings> {
  return loadJsonOption("sso", path, readSsoSettings);
}

/** Rejects with `ConfigError` if the file cannot be used. An issuer that is down is only logged, and retried. */
export async function startSingleSignOn(path: string, context: ReloadContext): Promise<SingleSignOn> {
  const sso = new SingleSignOn({ clock: systemClock, log: context.log });
  const onChange = (settings: SsoSettings): void => sso.configure(settings);
  const current = await watchFiles({ what: "the settings in --sso", read: () => readSsoFile(path), onChange }, context);
  onChange(current());
  return sso;
}
