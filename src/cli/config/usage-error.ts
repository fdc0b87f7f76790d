/** A command line or a configuration that cannot be meant; the cluster was not asked. */
import { MesarchError, type ErrorDetail } from "../../util/base/errors.ts";

export class UsageError extends MesarchError {
  constructor(message: string, detail: ErrorDetail = {}) {
    super("invalid", message, { remedy: "Add --help to see the options with their units and defaults.", ...detail });
    this.name = "UsageError";
  }
}
