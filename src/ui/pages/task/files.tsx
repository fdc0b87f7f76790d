/** Browses a task's sandbox. The URL has the directory in `dir`, or the file in `file`. */
import type { JSX } from "preact";
import type { FileEntry, FilePart } from "../../../core/model/browser/task-relay.ts";
import { LocalList } from "../../components/list.tsx";
import { Card } from "../../components/page.tsx";
import { Empty, Loaded } from "../../components/states.tsx";
import type { Column } from "../../components/table.tsx";
import { Time } from "../../components/time.tsx";
import { useList } from "../../data/use-list.ts";
import { useLive } from "../../data/use-live.ts";
import { formatNumber, formatSize, NONE } from "../../format.ts";
import { links } from "../../links.ts";
import { Download } from "./download.tsx";
import { visibleName, visibleText, wholeCharacters } from "./log-text.ts";
import { fromBase64, taskJson } from "./task-api.ts";

interface PathProps {
  readonly launchId: string;
  readonly path: string;
}

/** The bounds of an agent's responses. */
const MAX_ENTRIES = 10_000;
const PART_BYTES = 64 * 1024;

export function Files({ launchId }: { readonly launchId: string }): JSX.Element {
  const { dir = "", file } = useList().filters;
  const segments = (file ?? dir).split("/").filter((segment) => segment !== "");
  const path = segments.join("/");
  return (
    <Card flush>
      <div class="card-header">
        <nav class="row mono file-path" aria-label="Path">
          {["sandbox", ...segments].map((name, depth) =>
            depth === segments.length ? (
              <strong aria-current="location">{visibleName(name)}</strong>
            ) : (
              <>
                <a
                  href={links.task(launchId, {
                    tab: "files",
                    dir: segments.slice(0, depth).join("/"),
                  })}
                >
                  {visibleName(name)}
                </a>
                /
              </>
            ),
          )}
        </nav>
        {file !== undefined && <Download key={path} launchId={launchId} path={path} />}
      </div>
      {file === undefined ? (
        <Directory launchId={launchId} path={path} />
      ) : (
        <FileView launchId={launchId} path={path} />
      )}
    </Card>
  );
}

function Directory({ launchId, path }: PathProps): JSX.Element {
  const load = async (signal: AbortSignal): Promise<FileEntry[]> => {
    const entries = await taskJson<FileEntry[]>({ launchId, operation: "files", path }, signal);
    return entries.sort((a, b) => Number(b.type === "directory") - Number(a.type === "directory"));
  };
  const live = useLive(load, [launchId, path], { everyMs: 10_000 });
  const pathOf = (name: string): string => (path === "" ? name : `${path}/${name}`);
  const nameCell = ({ name, type }: FileEntry): JSX.Element =>
    type === "other" ? (
      <>
        <span class="mono file-name">{visibleName(name)}</span>
        <small>Not a regular file in this sandbox</small>
      </>
    ) : (
      <a
        class="mono file-name"
        href={links.task(launchId, {
          tab: "files",
          [type === "file" ? "file" : "dir"]: pathOf(name),
        })}
      >
        {visibleName(name)}
        {type === "directory" && "/"}
      </a>
    );
  const columns: readonly Column<FileEntry>[] = [
    { id: "name", header: "Name", sortBy: ({ name }) => name, cell: nameCell },
    {
      id: "size",
      header: "Size",
      align: "right",
      sortBy: ({ size }) => size,
      cell: ({ type, size }) => (type === "file" ? formatSize(size) : NONE),
    },
    {
      id: "modified",
      header: "Modified",
      sortBy: ({ modifiedMs }) => modifiedMs,
      cell: ({ modifiedMs }) => <Time ms={modifiedMs} />,
    },
    { header: "Owner", cell: ({ owner }) => owner },
    {
      header: "Download",
      hideHeader: true,
      align: "right",
      cell: ({ type, name }) =>
        type === "file" && <Download small launchId={launchId} path={pathOf(name)} />,
    },
  ];
  return (
    <>
      <LocalList
        label="files"
        live={live}
        columns={columns}
        rowKey={({ name }) => pathOf(name)}
        searchIn={({ name }) => [name]}
        empty={<Empty title="This directory is empty" />}
      />
      {live.data?.length === MAX_ENTRIES && (
        <p class="table-footer muted">
          Only {formatNumber(MAX_ENTRIES)} entries of this directory are listed.
        </p>
      )}
    </>
  );
}

function FileView({ launchId, path }: PathProps): JSX.Element {
  const list = useList();
  const offset = Math.max(0, Number.parseInt(list.page) || 0);
  const load = async (signal: AbortSignal) => {
    const { size, data } = await taskJson<FilePart>(
      { launchId, operation: "file", path, offset },
      signal,
    );
    const bytes = fromBase64(data);
    const { from, to } = wholeCharacters(bytes, offset === 0, offset + bytes.length >= size);
    return {
      size,
      start: offset + from,
      end: offset + to,
      isBinary: bytes.includes(0),
      text: visibleText(new TextDecoder().decode(bytes.subarray(from, to))),
    };
  };
  const live = useLive(load, [launchId, path, offset], { everyMs: 10_000 });
  const button = (label: string, to: number, disabled: boolean): JSX.Element => (
    <button
      type="button"
      class="button small"
      disabled={disabled}
      onClick={() => list.update({ page: to > 0 ? String(to) : "" })}
    >
      {label}
    </button>
  );
  return (
    <Loaded live={live}>
      {({ size, start, end, isBinary, text }) => (
        <>
          {text === "" ? (
            <Empty
              title={size === 0 ? "This file is empty" : "The file ends before this position"}
            />
          ) : (
            <div
              key={offset}
              class="text-view mono"
              role="group"
              aria-label="Contents"
              tabIndex={0}
            >
              {text}
            </div>
          )}
          <div class="table-footer row">
            <small>
              {offset > 0 || end < size
                ? `Bytes ${formatNumber(start)}–${formatNumber(end)} of ${formatSize(size)}`
                : formatSize(size)}
              {isBinary && " · binary data, shown as text"}
            </small>
            {(offset > 0 || end < size) && (
              <div class="row">
                {button("Start", 0, offset === 0)}
                {button("Previous", start - PART_BYTES, offset === 0)}
                {button("Next", end, end >= size)}
                {button("End", size - PART_BYTES, end === size)}
              </div>
            )}
          </div>
        </>
      )}
    </Loaded>
  );
}
