import { type Layout, layoutOf as layoutOfVariables, type Role, zeros } from '../../src/config/variable-layout.ts';

/** A layout of tensors that no layer has declared: those of one dimension are biases, or gains where they are named so, the others kernels or embeddings. */
export function layoutOf(tensors: readonly { readonly name: string; readonly shape: readonly number[] }[]): Layout {
  return layoutOfVariables(tensors.map((tensor) => ({ ...tensor, role: roleOf(tensor), initializer: zeros })));
}

function roleOf({ name, shape }: { readonly name: string; readonly shape: readonly number[] }): Role {
  if (shape.length > 1) return name.endsWith('/embeddings') ? 'embedding' : 'kernel';
  return name.endsWith('/gamma') ? 'gain' : 'bias';
}

/** One kernel of so many entries. */
export function vectorLayout(size: number): Layout {
  return layoutOf([{ name: 'kernel', shape: [size, 1] }]);
}
