/** The parts of a tar archive. Each entry is its header, its content and its padding. */
import { Header, Pax } from "tar";

export interface TarEntry {
  readonly path: string;
  readonly type: "File" | "Directory" | "SymbolicLink";
  readonly size: number;
  readonly mode: number;
  /** Default: root. */
  readonly uid?: number;
  readonly gid?: number;
  readonly mtime: Date;
  readonly linkpath?: string | undefined;
}

const BLOCK_BYTES = 512;

export const END_OF_TAR: Uint8Array = Buffer.alloc(2 * BLOCK_BYTES);

export function tarHeader({ linkpath, ...entry }: TarEntry): Uint8Array {
  const fields = { uid: 0, gid: 0, ...entry, ...(linkpath !== undefined && { linkpath }) };
  const header = new Header(fields);
  header.encode();
  return header.needPax ? Buffer.concat([new Pax(fields).encode(), header.block!]) : header.block!;
}

export function tarPadding(size: number): Uint8Array {
  return Buffer.alloc((BLOCK_BYTES - (size % BLOCK_BYTES)) % BLOCK_BYTES);
}
