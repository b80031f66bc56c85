// The types of dom.js, dialog.js and table.js, which all views share.

/** What h returns: the description of one element. */
interface Described {
  tag: string;
  props: Props;
  children: (Described | string)[];
}

/** What a view returns. false, null and undefined draw nothing. */
type Content = Described | string | number | boolean | null | undefined | Content[];

/** The inputs of a form, by name. */
type Fields = Record<string, HTMLInputElement & Pick<HTMLSelectElement, 'selectedOptions'>>;

type FormEvent = SubmitEvent & {target: {elements: Fields}};
type PointEvent = PointerEvent & {target: HTMLElement; currentTarget: HTMLElement};
type FieldEvent = Event & {target: HTMLInputElement};

/** The attributes and handlers of an element. */
interface Props {
  key?: string | number;
  class?: string | false;
  mount?: (element: HTMLElement, signal: AbortSignal) => void;
  onclick?: (event: PointEvent) => void;
  onpointerover?: (event: PointEvent) => void;
  oninput?: (event: FieldEvent) => void;
  onchange?: (event: FieldEvent) => void;
  onsubmit?: (event: FormEvent) => void;
  [attribute: string]: unknown;
}

/** The options of a select element, each with its value and its text. */
type Choices = (string | number)[][];

/** One step of a dialog. Without a verb it has only the button Close. */
interface Step {
  body: Content;
  verb?: string;
  danger?: boolean;
  /** Runs after each input. */
  changed?: (fields: Fields) => void;
  submit?: (fields: Fields) => NextStep | Promise<NextStep>;
}

/** Nothing closes the dialog. */
type NextStep = Step | void;

/** The columns of a table by their titles. A column that is false is left out. */
type Columns<Row> = Record<string, false | ((row: Row) => Content)>;

/** Browsers that cannot keep large integers exactly lack rawJSON, and the third argument of a reviver. */
interface JSON {
  rawJSON?(text: string): object;
  parse(text: string, reviver: (name: string, value: unknown, context: {source: string}) => unknown): unknown;
}
