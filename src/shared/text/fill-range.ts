/** Says how evenly objects fill the drives. */

/** The fractions of the emptiest and of the fullest drive that objects take. */
export interface FillRange {
  least: number
  most: number
}

/** Such as `12.5 % to 61 %`. Nearly empty drives get more decimals, so that a difference shows. */
export function fillText({ least, most }: FillRange): string {
  const [from, to] = [least, most].map((part) => (part * 100).toLocaleString('en', { maximumSignificantDigits: 3 }))
  return from === to ? `${to} %` : `${from} % to ${to} %`
}
