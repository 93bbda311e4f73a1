/** The methods that users' scripts have defined in this thread. Scenarios are resolved with these; peers run a bundle. */
import type { MethodDefinitions, MethodKind } from './definitions.ts';

/** Marks a user's method in a manifest, so that the manifest can be read without the code. */
const CUSTOM_PREFIX = 'custom:';

export interface DefinedMethod<Kind extends MethodKind = MethodKind> {
  readonly kind: Kind;
  readonly definition: MethodDefinitions[Kind];
  /** The URL or path of the module that defines the method when it is imported. */
  readonly module: string;
}

const byName = new Map<string, DefinedMethod>();
const byDefinition = new WeakMap<object, DefinedMethod>();

/** Makes the method's name refer to it, in place of any earlier one. */
export function registerMethod(method: DefinedMethod): void {
  byName.set(`${method.kind} ${method.definition.name}`, method);
  byDefinition.set(method.definition, method);
}

export function definedMethod<Kind extends MethodKind>(kind: Kind, name: string): DefinedMethod<Kind> | undefined {
  return byName.get(`${kind} ${name}`) as DefinedMethod<Kind> | undefined;
}

export function methodOfDefinition(definition: object): DefinedMethod | undefined {
  return byDefinition.get(definition);
}

export function definedMethods<Kind extends MethodKind>(kind: Kind): MethodDefinitions[Kind][] {
  return [...byName.values()].flatMap((each) => (each.kind === kind ? [each.definition as never] : []));
}

export function customName(name: string): string {
  return CUSTOM_PREFIX + name;
}

export function isCustomName(name: string): boolean {
  return name.startsWith(CUSTOM_PREFIX);
}

/** Returns a method's name as its author wrote it. */
export function plainName(name: string): string {
  return isCustomName(name) ? name.slice(CUSTOM_PREFIX.length) : name;
}
