/** A plain table. For one with search, filters and paging, see list.tsx. */
import type { ComponentChildren, JSX } from "preact";
import type { List } from "../data/use-list.ts";
import { Icon } from "./icon.tsx";
import { useFittedTable } from "./use-fitted-table.ts";

export interface Column<Row> {
  readonly header: string;
  readonly cell: (row: Row) => ComponentChildren;
  /** A column with an id can be sorted by: with `sortBy` in the browser, otherwise by the server. */
  readonly id?: string;
  readonly sortBy?: (row: Row) => string | number;
  readonly align?: "right";
  /** Shows the header to screen readers only, as for a column of buttons. */
  readonly hideHeader?: boolean;
}

export interface TableProps<Row> {
  /** The name of the rows, in the plural: "agents". */
  readonly label: string;
  readonly columns: readonly Column<Row>[];
  readonly rows: readonly Row[];
  readonly rowKey: (row: Row) => string;
  readonly isSelected?: (row: Row) => boolean;
  readonly list?: List;
}

export function Table<Row>({
  label,
  columns,
  rows,
  rowKey,
  isSelected,
  list,
}: TableProps<Row>): JSX.Element {
  const box = useFittedTable();
  return (
    <div ref={box} class="table-scroll" role="group" aria-label={label}>
      <table aria-label={label}>
        <thead>
          <tr>
            {columns.map((column) => (
              <Header column={column} list={list} />
            ))}
          </tr>
        </thead>
        <tbody>
          {rows.map((row) => (
            <tr key={rowKey(row)} class={isSelected?.(row) ? "selected" : undefined}>
              {columns.map(({ cell, align, header, hideHeader }) => (
                <td class={align} data-label={hideHeader ? undefined : header}>
                  {cell(row)}
                </td>
              ))}
            </tr>
          ))}
        </tbody>
      </table>
    </div>
  );
}

function Header<Row>({
  column: { id, header, align, hideHeader },
  list,
}: {
  readonly column: Column<Row>;
  readonly list: List | undefined;
}): JSX.Element {
  if (id === undefined || list === undefined) {
    return (
      <th scope="col" class={align}>
        <span class={hideHeader ? "visually-hidden" : undefined}>{header}</span>
      </th>
    );
  }
  const order = list.sort !== id ? undefined : list.descending ? "descending" : "ascending";
  const next = order === undefined ? id : order === "ascending" ? `-${id}` : "";
  return (
    <th scope="col" class={align} aria-sort={order}>
      <button type="button" onClick={() => list.update({ sort: next })}>
        {header}
        {order && <Icon name={list.descending ? "down" : "up"} />}
      </button>
    </th>
  );
}
