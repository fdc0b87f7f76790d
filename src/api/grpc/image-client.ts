/** Reads the blobs of images from other agents. */
import type { ChannelCredentials } from "@grpc/grpc-js";
import type { ReadPeerBlob } from "../../core/interfaces/images.ts";
import { parseHostPort } from "../../core/model/network/host-port.ts";
import { onAbort } from "../../util/async/abort.ts";
import { startTimeout } from "../../util/async/timeout.ts";
import { MesarchError } from "../../util/base/errors.ts";
import { openClient } from "../../wire/channel.ts";
import { type ImageBlobPart, ImageServiceService } from "../../wire/gen/mesarch/v1/images.ts";

const { path, requestSerialize, responseDeserialize } = ImageServiceService.readImageBlob;
const IDLE_TIMEOUT_MS = 10_000;

export function peerBlobReader(credentials: ChannelCredentials | undefined): ReadPeerBlob {
  return async function* (address, request, signal): AsyncGenerator<Uint8Array, void> {
    signal.throwIfAborted();
    // gRPC would read these host names as schemes, and `unix:1` as the path of a socket.
    if (parseHostPort(address) === undefined || /^(?:unix|dns|ipv4|ipv6):/i.test(address))
      throw new MesarchError("invalid", "the address of the peer is invalid");
    const client = openClient(address, { kind: "member", credentials });
    const stream = client.makeServerStreamRequest(path, requestSerialize, responseDeserialize, request).on("error", () => {});
    const stopListening = onAbort(signal, () => stream.cancel());
    const parts: AsyncIterator<ImageBlobPart> = stream[Symbol.asyncIterator]();
    try {
      for (;;) {
        const { done, value } = await parts.next().finally(startTimeout(IDLE_TIMEOUT_MS, () => stream.cancel()));
        if (done === true) return;
        if (value.data.length === 0) throw new MesarchError("unavailable", `${address} sent an empty part`);
        yield value.data;
      }
    } finally {
      stopListening();
      stream.cancel();
      client.close();
    }
  };
}
