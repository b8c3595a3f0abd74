-- Versions, "T:S:C", are compared as numbers, field by field (each below 2^53), never as strings, and
-- stored as they came, never through tostring().
local function numbers(text)
  local t, s, c = string.match(text, '^(%d+):(%d+):?(%d*)$')
  return tonumber(t), tonumber(s), tonumber(c)
end
local function below(t, s, c, text)
  local t2, s2, c2 = numbers(text)
  if t ~= t2 then return t < t2 end
  if s ~= s2 then return s < s2 end
  return c < c2
end
-- Returns the refusal if version term:text may not replace `meta`, else nil and the current
-- version. `high` is the slot's high water. No dropped tombstone is above it.
local function refusal(term, text, meta, high)
  local counter = tonumber(text)
  if not meta then
    if counter <= tonumber(high) then return {'OLDSEQ', high} end
    return nil, '0:0:0'
  end
  local current = string.sub(meta, 2, string.find(meta, '|', 2, true) - 1)
  if current == term .. ':' .. text then return {'DUP', meta} end
  local is_older
  if string.sub(current, 1, #term + 1) == term .. ':' then  -- as nearly always
    is_older = counter < tonumber(string.sub(current, #term + 2))
  else
    local t, s = numbers(term)
    is_older = below(t, s, counter, current)
  end
  if is_older then return {'OLD', current} end
  return nil, current
end
