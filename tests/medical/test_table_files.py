"""Tables as spreadsheets save them: the same rows, or a refusal that names the line."""

from __future__ import annotations

import pytest

from p2pmed.errors import ConfigError
from p2pmed.medical.table_files import read_table

COLUMNS = ("gtin", "amount", "currency", "place")
NEEDED = COLUMNS[:3]
ROWS = [
    {"gtin": "1", "amount": "250.00", "currency": "MMK", "place": "shan"},
    {"gtin": "2", "amount": "12.50", "currency": "MMK", "place": ""},
]


@pytest.mark.parametrize(
    "text",
    [
        "gtin,amount,currency,place\n1,250.00,MMK,shan\n2,12.50,MMK,\n",
        "\ufeffGTIN;Amount;Currency;Place\r\n1;250.00;MMK;shan\r\n2;12.50;MMK\r\n",
        "gtin\tamount\tcurrency\tplace\r1\t250.00\tMMK\tshan\r2\t12.50\tMMK\t",
        "sep=;\ngtin;amount;currency;place\n1;250.00;MMK;shan\n2;12.50;MMK;\n",
        "Prices 2026\n\ngtin,amount,currency,place\n1,250.00,MMK,shan\n2,12.50,MMK,",
        "gtin,amount,currency,place,,\n1,250.00,MMK,shan,,\n,,,,,\n  \n2,12.50,MMK,,,\n",
        'gtin,amount,currency,place\n"1","250.00","MMK"," shan "\n"2","12.50","MMK",""\n',
    ],
)
def test_what_a_spreadsheet_adds_means_nothing(text: str) -> None:
    """Marks, titles, empty lines and columns, and any of three separators."""
    assert [row for _, row in read_table(text, COLUMNS, NEEDED)] == ROWS


@pytest.mark.parametrize(
    ("text", "said"),
    [
        ("", "no column 'gtin'"),
        ("gtin,amount\n1,2\n", "no column 'currency'"),
        ("gtin,amount,currency,plase\n", "nothing is called 'plase'"),
        ("gtin,amount,currency,gtin\n", "'gtin' stands twice"),
        ("gtin,amount,currency\n1,1,250,00,MMK\n", "line 2: more columns"),
        ('gtin,amount,currency\n1,"25', "line 2: "),
    ],
)
def test_the_rest_is_refused(text: str, said: str) -> None:
    """With the line, or the column."""
    with pytest.raises(ConfigError, match=said):
        list(read_table(text, COLUMNS, NEEDED))
