/** Says why records cannot be given up while a broker is away. */
export function awayText(brokerId: number): string {
  return `broker ${brokerId} may have them, and is away. Start it. If it is gone permanently: dmq broker remove ${brokerId} --force`
}
