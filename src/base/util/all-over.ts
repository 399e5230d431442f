/** Does what `Promise.all` does, but leaves nothing running when it rejects. @throws the first error */
export async function allOver<Value>(tasks: readonly Promise<Value>[]): Promise<Value[]> {
  await Promise.allSettled(tasks)
  return Promise.all(tasks)
}
