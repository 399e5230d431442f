import t from 'tap'

t.test('no comparison accepts a longer quantity or a longer list', async (t) => {
  t.notMatch({ amount: '640' }, { amount: '64' })
  t.notMatch({ corrections: [{ amount: 1n }] }, { corrections: [] })
  t.notHas({ moves: [1, 2] }, { moves: [1] })
  t.match({ amount: '64', moves: [{ by: 'steve', at: 1 }] }, { amount: '64', moves: [{ by: 'steve' }] })
})
