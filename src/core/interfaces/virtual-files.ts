/** The files that a daemon exposes to operators under virtual paths: its log and the sandboxes of tasks. */
import type { FileInfo } from "../../wire/gen/mesos/v1/mesos.ts";

/** Methods reject with `invalid` or `not_found` for a path that is not exposed. */
export interface VirtualFiles {
  /** Lists a directory, sorted by name. */
  list(path: string): Promise<FileInfo[]>;
  /** Returns at most `length` bytes from `offset`, and the file size. */
  read(path: string, offset: number, length: number | undefined): Promise<{ readonly size: number; readonly data: Uint8Array }>;
  /** Opens a file to read all of it. The caller disposes the result. */
  open(path: string): Promise<OpenedFile>;
  /** Returns the real path of the exposed file or directory that contains `path`, or undefined if there is none. */
  rootOf(path: string): string | undefined;
  /** The virtual root paths and their real paths. */
  readonly paths: Iterable<readonly [path: string, real: string]>;
}

export interface OpenedFile extends AsyncDisposable {
  readonly size: number;
  /** Streams `size` bytes of the current contents. Throws if the file has been truncated. */
  content(): AsyncIterable<Uint8Array>;
}
