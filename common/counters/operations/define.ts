// An operation is defined once, in a file of this folder. Its types, encoding, validation, gRPC
// mapping, client options, command and metric label follow from that definition. See "Add an
// operation" in CONTRIBUTING.md.
import type { Result } from '../results.ts';
import { Layout, type FieldSpecs, type LayoutSpec } from './layout.ts';

type ValueOf<Spec, Integer> = Spec extends { kind: 'int64' }
  ? Integer
  : Spec extends { kind: 'duration' }
    ? number
    : Spec extends { kind: 'text' }
      ? string
      : boolean;

/** One property for each field. It is optional unless the field's spec matches `Mandatory`. */
type Properties<Fields, Mandatory, Integer> = {
  readonly [Name in keyof Fields as Fields[Name] extends Mandatory ? Name : never]: ValueOf<
    Fields[Name],
    Integer
  >;
} & {
  readonly [Name in keyof Fields as Fields[Name] extends Mandatory ? never : Name]?:
    | ValueOf<Fields[Name], Integer>
    | undefined;
};

/** The fields that the APIs have. */
export type ClientFields<Fields> = {
  [
    Name in keyof Fields as Fields[Name] extends { memberOnly: true } | { implied: true }
      ? never
      : Name
  ]: Fields[Name];
};

/** The values of the fields in a valid operation, with the defaults filled in. */
export type Values<Fields> = Properties<Fields, { required: true } | { default: bigint }, bigint>;

/** The values of the fields as a caller of the client passes them. */
export type Arguments<Fields> = Properties<
  ClientFields<Fields>,
  { required: true },
  bigint | number
>;

/**
 * How the APIs present an operation. In the callbacks, `value` is that of the operation's result.
 *
 * @typeParam Given - the operation's fields.
 * @typeParam Help - a text for each field that clients may set.
 * @typeParam Returned - what the client returns.
 */
export type Presentation<Given, Help, Returned> = {
  /** Returns a field, and the cause and the remedy, if valid fields do not fit together. */
  check?(operation: Given): readonly [field: string, problem: string] | undefined;
  // oxlint-disable-next-line typescript/no-invalid-void-type -- Callers pass it unbound.
  result(this: void, result: Result, operation: Given): Returned;
  /** The gRPC response, if it is not `result`. In either, `xMs` becomes the duration `x`. */
  readonly response?: (result: Result) => object;
  /**
   * Returns the key's values before and after the operation has succeeded, for the log of applied
   * operations and the command line. Undefined stands for a value that the result does not show.
   */
  change(operation: Given, value: bigint): readonly [bigint | undefined, bigint];
  readonly command: {
    /** Replaces the name that follows from the type, which remains as an alias. */
    readonly name?: string;
    readonly summary: string;
    readonly help: Help;
    /** Completes the sentence "KEY ..." if the operation was not applied. */
    explain?(operation: Given, value: bigint): string;
    /** The command then prints no value and exits with 7 instead of 5. */
    readonly failsAtBound?: true;
  };
};

/** Defines an operation that only the Redis protocol port uses. */
export function defineMemberOperation<const Type extends string, const Fields extends FieldSpecs>(
  spec: LayoutSpec<Type, Fields>,
) {
  return { fields: spec.fields, layout: new Layout<Type, keyof Fields & string>(spec, true) };
}

/** Defines a row that clients may send, but that the APIs present as part of a larger call. */
export function defineRow<const Type extends string, const Fields extends FieldSpecs>(
  spec: LayoutSpec<Type, Fields>,
) {
  return { fields: spec.fields, layout: new Layout<Type, keyof Fields & string>(spec, false) };
}

/** Defines an operation of all APIs. */
export function defineOperation<
  const Type extends string,
  const Fields extends FieldSpecs,
  Returned,
>(
  spec: LayoutSpec<Type, Fields> &
    Presentation<
      Values<Fields> & { readonly modifiers?: number | undefined },
      Record<keyof ClientFields<Fields>, string>,
      Returned
    >,
) {
  const api: Presentation<object, Partial<Record<string, string>>, Returned> = spec;
  return { ...defineRow<Type, Fields>(spec), api };
}
