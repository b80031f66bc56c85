// Tables that filter, sort and page, so that the document stays small however long a list is.

import {h} from './dom.js';
import {bytes, compare, number} from './format.js';
import {empty, search, select} from './parts.js';
import {choices} from './route.js';
import {redraw} from './store.js';

/**
 * @typedef {object} View what the user has chosen for one table
 * @property {string} filter
 * @property {number} page
 * @property {string} [sort] the title of a column
 * @property {boolean} [down]
 */

/**
 * @template Row
 * @typedef {object} Options
 * @property {Content} [none] is shown for an empty list
 * @property {Content} [noMatch] is shown if the filter leaves no row
 * @property {Content} [tools] stand beside the filter
 * @property {string[]} [largestFirst] the columns that sort downwards at the first click
 * @property {string} [sort] the column that sorts until the user chooses another
 * @property {(row: Row) => string} [remark] a text below a row, for which a wide table has no column left
 */

const pageSize = 100;
const filterFrom = 9; // rows

/**
 * A cell that sorts by its bytes.
 * @param {number} n
 */
export const size = n => h('data', {value: n}, bytes(n));

/**
 * @param {Content} cell
 * @returns {string}
 */
function textOf(cell) {
  if (Array.isArray(cell)) return cell.map(textOf).join(' ');
  if (cell == null || cell === false) return '';
  return typeof cell === 'object' ? textOf(cell.children) : String(cell);
}

/** @param {Content} cell */
function sortKey(cell) {
  const props = /** @type {Partial<Described>} */ (cell)?.props;
  return String(props?.datetime ?? props?.value ?? textOf(cell));
}

/**
 * @template Row
 * @param {Columns<Row>[string]} column
 * @param {Row} row
 */
const cellOf = (column, row) => column && column(row);

/**
 * columns maps titles to functions of a row, or to false.
 * @template Row
 * @param {string} name
 * @param {Row[]} all
 * @param {Columns<NoInfer<Row>>} columns
 * @param {Options<NoInfer<Row>>} [options]
 */
export function table(name, all, columns, {none = `No ${name}.`, noMatch = 'Nothing matches the filter.', tools, largestFirst = [], sort, remark} = {}) {
  /** @type {View} */
  const view = choices(name, {filter: '', page: 0, sort, down: largestFirst.includes(sort)});
  /** @param {Partial<View>} to */
  const change = to => (Object.assign(view, {page: 0}, to), redraw());
  const titles = Object.keys(columns).filter(title => columns[title]);
  const rows = arrange(all, view, columns, titles);
  const page = Math.max(0, Math.min(view.page, Math.ceil(rows.length / pageSize) - 1));
  const filters = all.length >= filterFrom || view.filter;
  /** @param {string} title */
  const sortBy = title => change({sort: title, down: view.sort === title ? !view.down : largestFirst.includes(title)});
  // A phone shows no headers. A short list without figures is not worth the room of a control.
  const isWorthSorting = rows.length > 1 && (filters || largestFirst.length > 0);
  const orders = titles.filter(title => title !== 'Actions').map(title => [title, `Sorted by ${title}`]);
  const sorter = () => select('Order', sort ? orders : [['', 'Usual order'], ...orders], view.sort ?? '', sortBy);
  /** @param {string} title */
  const header = title => h('th', {scope: 'col', 'aria-sort': view.sort === title && (view.down ? 'descending' : 'ascending')},
    title === 'Actions' ? h('span.unseen', title) : h('button', {type: 'button', onclick: () => sortBy(title)}, title));
  /** @param {Row & {ID?: string, Id?: string, Name?: string}} row */
  const line = row => h('tr', {key: row.ID ?? row.Id ?? row.Name}, titles.map(title => {
    const cell = cellOf(columns[title], row);
    return h('td', {'data-title': title, class: !textOf(cell).trim() && 'blank'}, h('div', cell));
  }));
  /** @param {Row} row */
  const withRemark = row => (remark?.(row) ? [line(row), h('tr.remark', h('td', {colspan: titles.length}, remark(row)))] : line(row));
  return h('div.table', {key: name},
    (filters || tools) && h('div.tools', filters && search(`Filter ${name}`, view.filter, filter => change({filter})), tools),
    isWorthSorting && h('div.tools.sorter', sorter()),
    rows.length
      ? h('table', {'aria-label': name}, h('thead', h('tr', titles.map(header))), h('tbody', rows.slice(page * pageSize, (page + 1) * pageSize).map(withRemark)))
      : empty(all.length ? noMatch : none),
    rows.length > pageSize && pager(page, rows.length, change));
}

/**
 * @template Row
 * @param {Row[]} rows
 * @param {View} view
 * @param {Columns<Row>} columns
 * @param {string[]} titles
 */
function arrange(rows, view, columns, titles) {
  const words = view.filter.toLowerCase().split(' ').filter(Boolean);
  if (words.length) {
    rows = rows.filter(row => {
      const text = textOf(titles.map(title => title !== 'Actions' && cellOf(columns[title], row))).toLowerCase();
      return words.every(word => text.includes(word));
    });
  }
  if (!columns[view.sort]) return rows;
  const keyed = rows.map(row => ({key: sortKey(cellOf(columns[view.sort], row)), row}));
  return keyed.sort((a, b) => compare(a.key, b.key) * (view.down ? -1 : 1)).map(({row}) => row);
}

/**
 * @param {number} page
 * @param {number} total
 * @param {(to: Partial<View>) => void} change
 */
function pager(page, total, change) {
  const last = Math.min(total, (page + 1) * pageSize);
  return h('div.tools.pager',
    h('span.muted', `${number(page * pageSize + 1)}–${number(last)} of ${number(total)}`),
    h('button', {type: 'button', disabled: page === 0, onclick: () => change({page: page - 1})}, 'Previous'),
    h('button', {type: 'button', disabled: last === total, onclick: () => change({page: page + 1})}, 'Next'));
}
