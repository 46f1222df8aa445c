import { OLDEST_FORMAT } from '../format.ts';
import { DATABASE_FLAGS, FIELDS_MAX, LINKED, NAME } from '../rows.ts';

/** An argument of an operation, other than its key. */
export type FieldSpec = {
  /**
   * A duration is in whole milliseconds, from 1 ms to 100 years. A text is a string with one character
   * for each byte. Texts are member-only, and follow the other fields.
   */
  readonly kind: 'int64' | 'duration' | 'boolean' | 'text';
  /** The first format version that has the field, if the operation is older. */
  readonly since?: number;
  readonly required?: true;
  /** The value if the caller omits the field. */
  readonly default?: bigint;
  /** The lowest valid value of an int64. */
  readonly min?: bigint;
  /**
   * The client's method and the command take the field as an argument and not as an option. Implied
   * by `required` and by `default`.
   */
  readonly positional?: true;
  /** Only the Redis protocol port sets the field. The other APIs do not have it. */
  readonly memberOnly?: true;
  /** No API has the field, but a client's rows may: it follows from the call's other arguments. */
  readonly implied?: true;
};

/** A text in place of the int64 that a row stores or expects, which is then ignored. */
export const TEXT_FIELD = { kind: 'text', memberOnly: true } as const;

export type FieldSpecs = Readonly<Record<string, FieldSpec>>;

/** The part of a definition that determines the operation's rows. */
export type LayoutSpec<Type extends string, Fields, Name = keyof Fields & string> = {
  /** The `type` of the operation's objects, and the name of its methods in gRPC and the client. */
  readonly type: Type;
  /** The first byte of a row, from 1 to 255. It must never change. */
  readonly code: number;
  /** A read changes nothing, so it needs no log entry. */
  readonly access: 'read' | 'write';
  /** The first format version that has the operation, from `FORMAT_OF`. */
  readonly since: number;
  /**
   * What the row works on: the key that it names, the keys of its parts, a reservation that it makes
   * or that is stored, or its whole database. The work on a stored reservation grows with that reservation's size.
   */
  readonly subject: 'key' | 'parts' | 'newReservation' | 'storedReservation' | 'database';
  /** It needs no memory, and a caller makes room with it. A full table of request IDs still admits it. */
  readonly freesMemory: boolean;
  /** If it is not applied, a limit has denied it, as `atomic top` reports. Otherwise only a condition has failed. */
  readonly isLimited: boolean;
  /** At most 8. Their order is part of the encoding. */
  readonly fields: Fields;
  /** Two int64 fields. If both are set, the first must not be greater than the second. */
  readonly ordered?: readonly [Name, Name];
  /** The modifiers that a member may set, other than LINKED; see rows.ts. */
  readonly modifiers?: number;
  /** As many rows of this type as the field `parts` says follow the row, and belong to it. */
  readonly parts?: { readonly type: string; readonly countMax: number };
  /** The row is only valid as such a part. */
  readonly isPart?: true;
};

/** A field with its place in a row. */
export type Field = {
  readonly name: string;
  readonly kind: FieldSpec['kind'];
  readonly since: number;
  /** Whether every row has the field. */
  readonly isAlwaysSet: boolean;
  readonly defaultValue: bigint | undefined;
  readonly min: bigint | undefined;
  readonly isPositional: boolean;
  /** Its position in the definition, and its bit in a row's field bits. */
  readonly index: number;
  readonly bit: number;
};

/** The flags and the field bits that may be set. */
type Allowed = { readonly flags: number; readonly fieldBits: number };

/** What rows of one operation may hold. All layouts share one shape, which keeps the codec fast. */
export class Layout<Type extends string = string, Name extends string = never> {
  readonly type: Type;
  readonly code: number;
  readonly isRead: boolean;
  readonly since: number;
  readonly subject: LayoutSpec<Type, unknown>['subject'];
  readonly freesMemory: boolean;
  readonly isLimited: boolean;
  /** The fields in their order, and by name. */
  readonly fields: readonly Field[];
  readonly field: Readonly<Record<Name, Field>>;
  /** The fields that the APIs have. */
  readonly clientFields: readonly Field[];
  readonly ordered: { readonly low: Field; readonly high: Field } | undefined;
  /** The field `ttlMs`. */
  readonly ttl: Field | undefined;
  readonly parts: (LayoutSpec<Type, unknown>['parts'] & { readonly field: Field }) | undefined;
  readonly isPart: boolean;
  /** The fields that a later format than the operation's has added. */
  readonly laterFields: readonly Field[];
  /** The fields that have a `min`. */
  readonly boundedFields: readonly Field[];
  /** Undefined if the operation is member-only. */
  readonly forClients: Allowed | undefined;
  readonly forMembers: Allowed;
  /** The bits of the fields that every row has, that take 8 bytes, that are durations, and texts. */
  readonly alwaysSetBits: number;
  readonly valueBits: number;
  readonly durationBits: number;
  readonly textBits: number;

  constructor(
    spec: LayoutSpec<Type, Readonly<Record<Name, FieldSpec>>, Name>,
    isMemberOnly: boolean,
  ) {
    const specs: FieldSpecs = spec.fields;
    const fields = Object.entries(specs).map(fieldOf);
    if (fields.length > FIELDS_MAX) {
      throw new RangeError(`${spec.type} has ${fields.length} fields; a row holds ${FIELDS_MAX}`);
    }
    this.type = spec.type;
    this.code = spec.code;
    this.isRead = spec.access === 'read';
    this.since = spec.since;
    this.subject = spec.subject;
    this.freesMemory = spec.freesMemory;
    this.isLimited = spec.isLimited;
    this.fields = fields;
    this.field = Object.fromEntries(fields.map((field) => [field.name, field])) as Record<
      Name,
      Field
    >;
    const sentByClients = fields.filter(({ name }) => specs[name]?.memberOnly !== true);
    this.clientFields = sentByClients.filter(({ name }) => specs[name]?.implied !== true);
    this.ordered = spec.ordered && {
      low: this.field[spec.ordered[0]],
      high: this.field[spec.ordered[1]],
    };
    this.ttl = fields.find(({ name }) => name === 'ttlMs');
    const partsField = findField(fields, 'parts');
    this.parts = spec.parts && partsField && { ...spec.parts, field: partsField };
    this.isPart = spec.isPart === true;
    this.laterFields = fields.filter(({ since }) => since > spec.since);
    this.boundedFields = fields.filter(({ min }) => min !== undefined);
    this.forClients = isMemberOnly ? undefined : { flags: NAME, fieldBits: bitsOf(sentByClients) };
    const flags = NAME | LINKED | DATABASE_FLAGS | (spec.modifiers ?? 0);
    this.forMembers = { flags, fieldBits: bitsOf(fields) };
    this.alwaysSetBits = bitsOf(fields.filter(({ isAlwaysSet }) => isAlwaysSet));
    this.durationBits = bitsOf(fields.filter(({ kind }) => kind === 'duration'));
    this.valueBits = this.durationBits | bitsOf(fields.filter(({ kind }) => kind === 'int64'));
    this.textBits = bitsOf(fields.filter(({ kind }) => kind === 'text'));
  }
}

export function findField(fields: readonly Field[], name: string): Field | undefined {
  for (const field of fields) if (field.name === name) return field;
  return undefined;
}

function fieldOf([name, spec]: [string, FieldSpec], index: number): Field {
  const isAlwaysSet = spec.required === true || spec.default !== undefined;
  const isPositional = isAlwaysSet || spec.positional === true;
  const { kind, since = OLDEST_FORMAT, default: defaultValue, min } = spec;
  return {
    name,
    kind,
    since,
    isAlwaysSet,
    defaultValue,
    min,
    isPositional,
    index,
    bit: 1 << index,
  };
}

function bitsOf(fields: readonly Field[]): number {
  return fields.reduce((bits, { bit }) => bits | bit, 0);
}
