-- The slow path after putnew: some versions may be old.
for i = 1, count do
  local _, _, name = write_at(i)
  answers[i] = check(i, call('GET', name)) or store(i, write_at(i)) or {'OK'}
end
return answers
