import { MesarchError } from "../../util/base/errors.ts";

/** A run needs an image, and this agent cannot provide any. */
export class ImagesUnsupported extends MesarchError {
  constructor() {
    super("refused", "this agent does not support container images, for which it must run as root on Linux, with runc and containerd");
  }
}
