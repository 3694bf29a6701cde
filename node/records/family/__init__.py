"""What a family sees and asks for, on its page or on paper."""
