const NAMED_IMPORT = /^import \{([^}]*)\} from ('\.[^']*\.ts');/gm;

/**
 * Binds the project's named imports to constants. Vitest would otherwise call a getter for each use of an import, which
 * dominates numerical loops. This is safe because no module is in an import cycle or reassigns an export.
 */
export const constantImports = {
  name: 'constant-imports',
  enforce: 'pre' as const,
  transform(source: string) {
    const code = source.replace(NAMED_IMPORT, (_, names: string, path: string, offset: number) => {
      const bindings = names.replaceAll(/\btype \w+( as \w+)?,?/g, '').replaceAll(' as ', ': ');
      return `import * as module${offset} from ${path}; const {${bindings}} = module${offset};`;
    });
    // Line numbers are unchanged, so no source map is needed.
    return { code, map: null };
  },
};
