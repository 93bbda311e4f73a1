import { deflateRawSync } from 'node:zlib';

/** A value, or the attributes and stored value of a cell that needs more: `{ attributes: 's="1"', value: 45292 }` is a date. */
export type Cell = string | number | null | { readonly attributes: string; readonly value: string | number };

/** An .xlsx file. Style 1 is a date, and style 2 is a percentage. A sheet is its rows, or the XML of its rows. */
export function workbookBytes(sheets: Readonly<Record<string, readonly (readonly Cell[])[] | string>>): Uint8Array {
  const entries = Object.entries(sheets);
  const type = 'http://schemas.openxmlformats.org/officeDocument/2006/relationships';
  const listed = entries.map(([name], at) => `<sheet name="${name}" sheetId="${at + 1}" r:id="s${at}"/>`);
  const links = entries.map((_, at) => `<Relationship Id="s${at}" Type="${type}/worksheet" Target="s${at}.xml"/>`);
  return zipBytes({
    'xl/workbook.xml': `<workbook xmlns:r="${type}"><sheets>${listed.join('')}</sheets></workbook>`,
    'xl/_rels/workbook.xml.rels': `<Relationships>${links.join('')}<Relationship Id="t" Type="${type}/styles" Target="styles.xml"/></Relationships>`,
    'xl/styles.xml':
      '<styleSheet><cellXfs><xf numFmtId="0"/><xf numFmtId="14"/><xf numFmtId="10"/></cellXfs></styleSheet>',
    ...Object.fromEntries(
      entries.map(([, rows], at) => [
        `xl/s${at}.xml`,
        `<worksheet><sheetData>${typeof rows === 'string' ? rows : rows.map(rowXml).join('')}</sheetData></worksheet>`,
      ]),
    ),
  });
}

function rowXml(cells: readonly Cell[], row: number): string {
  const xml = cells.map((cell, column) => {
    const address = `r="${String.fromCharCode(65 + column)}${row + 1}"`;
    if (cell === null) return '';
    if (typeof cell === 'string') return `<c ${address} t="inlineStr"><is><t>${cell}</t></is></c>`;
    if (typeof cell === 'number') return `<c ${address}><v>${cell}</v></c>`;
    return `<c ${address} ${cell.attributes}><v>${cell.value}</v></c>`;
  });
  return `<row r="${row + 1}">${xml.join('')}</row>`;
}

/** A ZIP archive without checksums. `claimedSize` replaces the unpacked size of every entry. */
export function zipBytes(files: Readonly<Record<string, string>>, claimedSize?: number): Uint8Array {
  const locals: Buffer[] = [];
  const directory: Buffer[] = [];
  for (const [name, text] of Object.entries(files)) {
    const data = deflateRawSync(text);
    const common = Buffer.alloc(26);
    common.writeUInt16LE(8, 4);
    common.writeUInt32LE(data.length, 14);
    common.writeUInt32LE(claimedSize ?? Buffer.byteLength(text), 18);
    common.writeUInt16LE(name.length, 22);
    const position = Buffer.alloc(14);
    position.writeUInt32LE(Buffer.concat(locals).length, 10);
    directory.push(Buffer.from('PK\x01\x02\0\0'), common, position, Buffer.from(name));
    locals.push(Buffer.from('PK\x03\x04'), common, Buffer.from(name), data);
  }
  const end = Buffer.alloc(18);
  end.writeUInt16LE(Object.keys(files).length, 4);
  end.writeUInt16LE(Object.keys(files).length, 6);
  end.writeUInt32LE(Buffer.concat(directory).length, 8);
  end.writeUInt32LE(Buffer.concat(locals).length, 12);
  return new Uint8Array(Buffer.concat([...locals, ...directory, Buffer.from('PK\x05\x06'), end]));
}
