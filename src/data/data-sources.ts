import { MurmurError } from '../support/errors.ts';
import { registered } from '../support/registered.ts';
import { arrays } from './arrays/arrays.ts';
import { cifar10 } from './builtin/cifar10.ts';
import { cifar100 } from './builtin/cifar100.ts';
import { digits } from './builtin/digits.ts';
import { idx } from './builtin/idx-dataset.ts';
import { mnist } from './builtin/mnist.ts';
import { type DataOptions, type DataSource, optionNames } from './data-source.ts';
import { pictures } from './images/images.ts';
import { table } from './tables/table.ts';
import { text } from './text/text.ts';

const members = [
  ['digits', digits],
  ['mnist', mnist],
  ['cifar10', cifar10],
  ['cifar100', cifar100],
  ['idx', idx],
  ['images', pictures],
  ['text', text],
  ['table', table],
  ['arrays', arrays],
] as const;

/** Every kind of data, by the name that `data.kind` gives it. */
export const dataSources = new Map<string, DataSource>(members);
export type DataSourceName = (typeof members)[number][0];

/** Throws CONFIG_INVALID. */
export function dataSourceOf(kind: string): DataSource {
  return registered(dataSources, kind, 'data.kind');
}

/** Throws CONFIG_INVALID where a manifest's `data` has an option that its source knows nothing of. */
export function requireKnownOptions({ kind, ...data }: { readonly kind: string } & DataOptions): void {
  const { options = [] } = dataSourceOf(kind);
  for (const option of optionNames) {
    if (data[option] === undefined || options.includes(option)) continue;
    const able = [...dataSources.values()].filter((source) => source.options?.includes(option));
    throw new MurmurError({
      code: 'CONFIG_INVALID',
      field: `data.${option}`,
      problem: `means nothing where data.kind is ${kind}`,
      hint: `leave it out${able.length > 0 ? `, or take data of the kind ${able.map(({ name }) => name).join(' or ')}` : ''}`,
    });
  }
}
